// The rows of the commands on collections, and on logs, objects and time series.

#include <vector>

#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {
namespace {

std::vector<FlagRow> CollectionOptionFlags() {
  return {
      {"replicas", "COUNT", "0", "Voting replicas of each range: 1, 3, 5 or 7; 0: the default."},
      {"split-size-bytes", "BYTES", "0", "Size at which a range splits; 0: the servers' setting."},
      {"split-requests-per-second", "COUNT", "0",
       "Requests a second at which a range splits; 0: the servers' setting."},
      {"split-cpu-millicores", "COUNT", "0",
       "CPU use at which a range splits, in thousandths of a core."},
      {"split-read-bytes-per-second", "BYTES", "0", "Bytes read a second at which a range splits."},
      {"split-written-bytes-per-second", "BYTES", "0",
       "Bytes written a second at which a range splits."},
      {"require", "NAME=VALUE,...", "none", "Labels of --locality that its stores must have."},
      {"prefer-leaders", "NAME=VALUE,...", "none",
       "Labels of the stores that lead it whenever they can, such as zone=a."},
      {"history", "TIME", "0", "Keeps replaced and deleted values readable, for example for 7d."},
      {"real-time-order", "", "",
       "Delays each answer by the possible difference between the nodes' clocks."},
      {"no-real-time-order", "", "", "Switches --real-time-order off."},
      {"durability", "MODE", "quorum", "With async, writes are answered before a quorum has them."},
      {"quota-bytes", "BYTES", "0",
       "Refuses more data beyond this size; 0: no limit. A keyspace begins with 64 GiB instead."},
      {"retention", "TIME", "0",
       "Log: trims records at this age, such as 7d. Etcd: compacts changes. 0: never."},
      {"retention-bytes", "BYTES", "0", "Log: trims each partition to this size; 0: never."},
      {"no-record-isolation", "", "",
       "Log: members get whole batches even after crashes, and no failures are counted."},
      {"record-isolation", "", "", "Log: switches --no-record-isolation off."},
      {"keep", "TIME", "1h",
       "Object: how long a replaced object stays available to those who are reading it."},
      {"levels", "LEVEL,...", "10s:6h:1,5m:7d:2,1h:400d:4",
       "Time series: INTERVAL:KEEP:BUCKETS_JOINED for each level; a KEEP of 0 is for ever."},
      {"resource-attributes", "NAME,...", "default",
       "Time series: OpenTelemetry resource attributes that become labels, such as "
       "default,team,k8s.*."},
      {"slot", "NUMBER", "",
       "Etcd: which of the --etcd-ports serves it, counted from 0. The default is the first free "
       "one."},
      {"client-url", "URL,...", "none",
       "Etcd: the list of members names these URLs instead of the nodes."},
      {"request-bytes-max", "BYTES", "1572864", "Etcd: size of a request; at most 32 MiB."},
      {"operations-max", "COUNT", "128", "Etcd: operations of a transaction; at most 131,072."},
  };
}

CommandRow LogReadCommand(const FlagRow& collection) {
  return {
      "log read",
      "STREAM",
      "Shows the values of all partitions, one a line, from the oldest record on. With --output "
      "json, each line is one object.",
      {collection,
       kHex,
       kStale,
       kAt,
       {"partition", "NUMBER", "", "Reads only this partition."},
       {"after", "POSITION", "",
        "Goes on behind the `position` of a record in JSON. Repeat it for each partition; the "
        "others begin at their oldest record."},
       {"from", "OFFSET", "",
        "Begins at this offset. It needs --partition unless only 0 is in use."},
       {"from-time", "TIME", "", "Begins at a time like 2026-03-01T12:00:00Z or -5m."},
       {"from-end", "", "", "Begins after the newest record."},
       {"group", "NAME", "", "Reads as a member of this group, and stores how far it got."},
       {"at-most-once", "", "",
        "Lets --group write to a pipe. Records count as processed once the pipe has them, so "
        "they are lost if its reader fails."},
       {"follow", "", "", "Waits for new records, for ever unless --timeout is given."},
       {"limit", "COUNT", "0", "Ends after this many records; 0: no limit."},
       {"skip-trimmed", "", "", "Goes on at the oldest record if the next one is trimmed."},
       {"at-least", "VERSION", "", "Waits for this version, such as that of an early answer."},
       {"details", "", "", "Shows partition, offset, time and key before each value."}}};
}

}  // namespace

std::vector<CommandRow> LogCommands() {
  const FlagRow collection = {"collection", "NAME", "default", "Collection of the type log."};
  const FlagRow partition = {"partition", "NUMBER", "",
                             "Partition of the stream. It is needed unless only 0 is in use."};
  return {
      {"log append",
       "STREAM [VALUE]",
       "Appends one record. Without VALUE, or with '-', it appends one for each line of standard "
       "input, as it arrives. Each partition keeps their order. Exit code 1 if --expect fails or a "
       "line is wrong.",
       {collection,
        kHex,
        {"key", "KEY", "", "Key of the records. It chooses their partition."},
        {"key-separator", "TEXT", "",
         "Each line begins with a key, followed by this separator, such as : or tab. Empty lines "
         "are left out."},
        {"partition", "NUMBER", "", "Partition; otherwise that of the key, or 0 without a key."},
        {"spread", "", "", "Spreads records without a key over all partitions."},
        {"split-at-cr", "", "",
         "Ends a record at every carriage return. By default, that happens only in input without "
         "line feeds."},
        {"header", "NAME=VALUE", "", "Header of the records. It may be repeated."},
        {"expect", "OFFSET", "", "Appends VALUE only if it gets this offset."},
        kIdempotencyKey,
        {"encoding", "NAME", "", "Converts the input to UTF-8, as a byte order mark does."},
        {"durability", "MODE", "", "quorum waits for the quorum even in an async collection."}}},
      LogReadCommand(collection),
      {"log trim",
       "STREAM",
       "Removes the oldest records of a partition. Repeating it is safe. It asks before it removes "
       "more than 100 records.",
       {collection,
        partition,
        {"before", "OFFSET", "", "Removes the records below this offset."},
        kYes}},
      {"log describe",
       "STREAM",
       "Shows the partitions that are in use, and how far the groups have read them. EXPIRING "
       "counts "
       "unread records that have used 80% of a retention, and LOST those that were trimmed.",
       {collection, kAt, {"group", "NAME", "", "Shows only this group."}}},
      {"log ls", "[PREFIX]", "Lists the streams. In JSON, each line is one object.", {collection}},
      {"log set-position",
       "STREAM [OFFSET]",
       "Sets the offset at which a group continues reading; 0 means the oldest record. Exit code "
       "1 while a member reads the partition, or if it ends before that offset.",
       {collection,
        partition,
        {"group", "NAME", "", "Group of readers."},
        {"remove-group", "", "",
         "Instead of OFFSET: removes the group from the whole stream, or from --partition."},
        {"skip-trimmed", "", "",
         "Instead of OFFSET: goes on at the oldest record in all partitions in which the group has "
         "lost records."}}},
  };
}

std::vector<CommandRow> ObjectCommands() {
  const FlagRow collection = {"collection", "NAME", "", "Collection of the type object."};
  const FlagRow hex = {"hex", "", "", "Names are given, and shown in tables, in hexadecimal."};
  const FlagRow expect = {"expect-version", "VERSION", "", "The object must have this version."};
  const FlagRow recursive = {"recursive", "", "",
                             "Takes whole folders, and makes any target a folder; also -r."};
  const FlagRow parallel = {"parallel", "COUNT", "16",
                            "Handles this many small objects at a time."};
  const FlagRow dry_run = {"dry-run", "", "", "Only lists the objects, and changes nothing."};
  return {
      {"object put",
       "NAME FILE...",
       "Writes objects, each of which appears as a whole. A NAME that ends in a slash is a folder "
       "for the files. FILE '-' is standard input. The upload continues if a node dies. If it is "
       "interrupted, run it again to resume. --timeout applies to each piece. Exit code 1 if the "
       "condition fails.",
       {collection,
        hex,
        recursive,
        parallel,
        dry_run,
        expect,
        {"absent", "", "", "The object must not exist."},
        {"ttl", "TIME", "", "The object expires after this time, such as 30s or 7d."},
        {"content-type", "TYPE", "", "Names the kind of content, such as image/png."},
        {"meta", "KEY=VALUE", "", "Keeps a text with the object. It may be repeated."},
        {"allow-empty", "", "",
         "Stores an empty object even if a pipe or a used file gives no byte."},
        {"size", "BYTES", "", "Refuses an input of any other size, as from a broken pipe."}}},
      {"object get",
       "NAME... [FILE]",
       "Reads an object into FILE, which appears as a whole, or else to standard output. If FILE "
       "is a folder or ends in a slash, the objects go into it. It checks all bytes, and continues "
       "if a node dies. If it is interrupted, run it again to resume. Exit code 1 if there is no "
       "such object.",
       {collection,
        hex,
        recursive,
        parallel,
        dry_run,
        kAt,
        {"offset", "BYTES", "0", "Skips this many bytes."},
        {"length", "BYTES", "", "Reads at most this many bytes."},
        {"of-version", "VERSION", "", "Reads only this version, to continue an earlier get."}}},
      {"object stat",
       "NAME",
       "Shows the size, checksum and attributes of an object. Exit code 1 if there is none.",
       {collection, hex, kAt}},
      {"object rm",
       "NAME...",
       "Removes objects. With --recursive it counts them, asks on a terminal, and otherwise needs "
       "--yes. Exit code 1 if one is missing, or has another version.",
       {collection, hex, recursive, parallel, dry_run, expect, kYes, kAll}},
      {"object ls",
       "[PREFIX]",
       "Lists objects in order, with their sizes and the times of their writes. Columns are "
       "separated by tabs.",
       {collection,
        hex,
        kAt,
        {"folders", "", "", "Shows each folder behind the prefix as one line."},
        {"recursive", "", "", "Shows the objects of all folders, which is the default."},
        {"limit", "COUNT", "0", "At most this many lines; 0: all."}}},
  };
}

std::vector<CommandRow> MetricsCommands() {
  const FlagRow collection = {"collection", "NAME", "metrics",
                              "Collection of the type timeseries."};
  return {
      {"metrics record",
       "METRIC VALUE",
       "Records a value. With VALUE '-', it records one from each line of standard input.",
       {collection,
        {"label", "NAME=VALUE", "", "A label of the series; may be repeated."},
        {"time", "TIME", "", "When it was measured, like 2026-03-01T12:00:00Z or -5m."},
        {"encoding", "NAME", "",
         "The encoding of input that is not UTF-8 and has no byte order mark."},
        {"durability", "MODE", "",
         "With quorum, the write waits for a quorum even in an async collection."}}},
      {"metrics query",
       "METRIC",
       "Adds up the values of a metric. Read a counter by SUM, and a gauge by LAST, or by TOTAL if "
       "it has several series. Exit code 1 if there are none. It also takes --output openmetrics.",
       {collection,
        {"label", "NAME=VALUE", "",
         "Only series with this label; also !=VALUE, =~PATTERN, !~PATTERN. May be repeated."},
        {"by", "NAME,...", "", "Shows a group for each value of these labels."},
        {"quantile", "NUMBER,...", "", "Shows these quantiles, like 0.5,0.99."},
        {"last", "TIME", "1h", "The length of the time span to query."},
        {"from", "TIME", "",
         "The start of the span, instead of --last, like 2026-03-01T12:00:00Z or -2d."},
        {"to", "TIME", "", "The end of the span."},
        {"step", "TIME", "",
         "Divides the span into steps of this length, and shows a row for each."},
        kAt,
        {"at-least", "VERSION", "", "Waits for this version, such as that of an early answer."}}},
      {"metrics series",
       "[PREFIX]",
       "Lists the metrics with most series, and their labels with most values.",
       {collection}},
      {"metrics delete",
       "METRIC",
       "Deletes series with all their values: it counts them, asks on a terminal, and otherwise "
       "needs --yes. Exit code 1 if there are none.",
       {collection,
        {"label", "NAME=VALUE", "", "Only these series, as in `metrics query`; may be repeated."},
        {"dry-run", "", "", "Only counts the series."},
        kYes}},
  };
}

std::vector<CommandRow> CollectionCommands() {
  std::vector<FlagRow> create = CollectionOptionFlags();
  create.insert(
      create.begin(),
      {{"type", "TYPE", "kv", "What it holds: kv, log, object, timeseries or etcd."},
       {"partitions", "COUNT", "1",
        "Log: partitions of each stream, at most 1,024. The number cannot be changed later."}});
  std::vector<FlagRow> update = CollectionOptionFlags();
  update.push_back(kYes);
  return {
      {"collection create", "NAME",
       "Creates a collection. Repeating it is safe, and leaves the options of one that is there as "
       "they are.",
       create},
      {"collection ls", "", "Lists the collections.", {}},
      {"collection describe",
       "NAME",
       "Shows a collection with its options, and a keyspace's port and state.",
       {}},
      {"collection update", "NAME",
       "Changes options of a collection while it serves; those that are not given stay. Splits, "
       "merges and moves of replicas follow by themselves. A shorter retention, level or history "
       "deletes data, so the command says how much, asks on a terminal, and otherwise needs --yes.",
       update},
      {"collection drop",
       "NAME",
       "Removes a collection with all its keys, for good. If it breaks off, repeat it.",
       {kYes}},
      {"collection open",
       "NAME",
       "Lets clients use what a closed collection holds. It gives up an unfinished restore, or the "
       "lost data of a damaged collection. Objects that lack bytes are then removed, and logs are "
       "trimmed past their gaps. If it breaks off, repeat it.",
       {kYes}},
      {"collection swap",
       "NAME OTHER [PAIR...]",
       "Exchanges the names of pairs of collections, all or none. Options go with the data, and "
       "grants stay with the name. With NAME@ID for each, a repetition swaps nothing back. It "
       "waits 30 s longer than --timeout.",
       {kYes,
        {"revoke-leases", "", "",
         "Ends the client leases that have keys there, such as those of locks and of members of "
         "groups. Otherwise they prevent the swap."}}},
      {"collection holds",
       "[NAME]",
       "Lists who keeps old values of a collection, or of all. A released hold ends by itself if "
       "disk space is short.",
       {}},
      {"collection end-holds",
       "NAME",
       "Frees the old values that readers keep. Snapshots, scans, subscriptions and backups that "
       "still need them fail. The collection's --history stays.",
       {kYes}},
  };
}

}  // namespace rasputin::client
