// See command_table.h.

#include "client/cli/command_table.h"

namespace rasputin::client {
namespace {

const FlagRow kCollection = {"collection", "NAME", "default", "Collection that holds the keys."};
const FlagRow kHex = {"hex", "", "",
                      "Keys and values are given, and shown in tables, in hexadecimal."};
const FlagRow kYes = {"yes", "", "", "Really."};
const FlagRow kWait = {"wait", "", "", "Waits until it is done; on a terminal that is so anyway."};
const FlagRow kFile = {"file", "PATH", "",
                       "Reads the value from a file, byte for byte, instead of the operand."};

const FlagRow kPrefix = {"prefix", "PREFIX", "", "Only keys that begin with this; instead of END."};
const FlagRow kAt = {
    "at", "VERSION", "",
    "Reads the state at a version, at a time like 2026-03-01T12:00:00Z, or at one ago like -5m."};
const FlagRow kStale = {"stale", "TIME", "",
                        "Lets any replica answer from a state at most this old."};
const FlagRow kAtLeast = {
    "at-least", "VERSION", "",
    "Waits until a write that was answered early with this version is decided."};
const FlagRow kSnapshot = {"snapshot", "", "",
                           "Reads all rows at one version, which it names on standard error."};
const FlagRow kTtl = {"ttl", "TIME", "", "The value expires after this time, such as 30s or 7d."};

std::vector<CommandRow> BulkCommands() {
  return {
      {"kv export",
       "[START] [END]",
       "Writes rows to standard output, one JSON object a line, with the fields of `kv scan "
       "--output json`; bytes that are no text are in key_base64 and value_base64. It goes on as "
       "long as rows arrive, unless --timeout is given. If it breaks off, the last line is not "
       "valid JSON. The rows are of one moment only with --snapshot or --at.",
       {kCollection,
        kHex,
        kPrefix,
        kSnapshot,
        kAt,
        {"format", "FORMAT", "jsonl", "jsonl, or csv for spreadsheets (in UTF-8)."}}},
      {"kv import",
       "[FILE]",
       "Writes the rows of a file, or of standard input, whatever was there: JSON Lines as `kv "
       "export` writes them, or CSV whose first line names the columns. It names each line that "
       "is wrong, and stops at the first one; exit code 1 if there was any. Run it again if it "
       "broke off.",
       {kCollection,
        {"format", "FORMAT", "", "jsonl or csv; unless it is given, the first character tells."},
        {"key-column", "NAME", "key", "Column or field that holds the key."},
        {"value-column", "NAME", "value", "Column or field that holds the value."},
        {"value", "json", "", "Stores each whole row, as a JSON object, instead of one column."},
        {"separator", "CHARACTER", ",",
         "What stands between columns of CSV, for example ; or "
         "tab."},
        {"encoding", "NAME", "",
         "As `iconv --list` names it, for example windows-1252. Unless it is given: UTF-8, or what "
         "a byte order mark says."},
        {"keep-going", "", "", "Leaves wrong lines out and goes on."}}},
  };
}

std::vector<CommandRow> KvCommands() {
  return {
      {"kv get",
       "KEY",
       "Shows the value of a key. Exit code 1 if there is none.",
       {kCollection,
        kHex,
        {"raw", "", "", "Writes the bytes of the value alone, without a newline."},
        kAt,
        kStale,
        kAtLeast,
        {"read-index", "", "", "Asks a quorum instead of relying on the leader's lease."}}},
      {"kv set",
       "KEY [VALUE]",
       "Writes a key, whatever was there. VALUE '-' is read from standard input.",
       {kCollection,
        kHex,
        kFile,
        kTtl,
        {"durability", "MODE", "", "With quorum, it waits even in a collection that is async."},
        {"lease", "ID", "", "The key is deleted when this client lease ends."}}},
      {"kv cas",
       "KEY [NEW]",
       "Writes a key if it holds what is expected. NEW '-' is read from standard input; if the "
       "condition fails, the current value is shown and the exit code is 1.",
       {kCollection,
        kHex,
        kFile,
        kTtl,
        {"expect", "VALUE", "", "The key must hold this value."},
        {"expect-version", "VERSION", "", "The key must have this version."},
        {"absent", "", "", "The key must not exist."}}},
      {"kv del",
       "[KEY]",
       "Removes a key and shows the value it had; exit code 1 if there was none. With --prefix "
       "instead of KEY it removes all keys that begin so: it counts them, asks on a terminal, and "
       "may be repeated if it broke off.",
       {kCollection,
        kHex,
        {"raw", "", "", "Writes the bytes of the value alone."},
        {"prefix", "PREFIX", "", "Removes every key that begins with this."},
        {"dry-run", "", "", "Only counts what --prefix would remove."},
        kYes}},
      {"kv scan",
       "[START] [END]",
       "Lists keys in order from START (inclusive) to END (exclusive). Columns are separated by "
       "tabs; bytes that cannot be shown are escaped, and values cut after 200 bytes: use --output "
       "json for all of them. It goes on as long as rows arrive, unless --timeout is given. If it "
       "breaks off, the last line says so, or the JSON has no end.",
       {kCollection,
        kHex,
        kPrefix,
        kSnapshot,
        kAt,
        kStale,
        kAtLeast,
        {"limit", "COUNT", "0", "At most so many keys; 0: all."},
        {"keys-only", "", "", "Leaves the values out."}}},
  };
}

std::vector<CommandRow> TxnCommands() {
  return {
      {"txn",
       "",
       "Runs lines from standard input as one transaction. They have these forms:\n\n"
       "  if KEY value VALUE | version VERSION | absent | present\n"
       "  set KEY VALUE [--ttl TIME] [--lease ID]\n"
       "  del KEY\n"
       "  get KEY          shows the key as it was before the transaction\n"
       "  else             what follows runs instead if a condition fails\n"
       "  collection NAME  holds the keys of the lines that follow\n"
       "  # a comment\n\n"
       "Put a word with blanks in 'single quotes', or in \"double quotes\" with the escapes of C.\n"
       "Exit code 1 if a condition fails.",
       {kCollection,
        kHex,
        {"file", "PATH", "", "Reads the lines from this file."},
        {"encoding", "NAME", "",
         "Names the encoding of a text that is not UTF-8 and has no byte order mark."}}},
      {"snapshot",
       "[START] [END]",
       "Takes a snapshot of the keys and shows its version. Use that with --at and --after.",
       {kCollection,
        kHex,
        kPrefix,
        {"hold", "TIME", "1m", "Keeps the version readable for this long, at most 10m."},
        {"at", "VERSION", "", "Prolongs this snapshot instead of taking a new one."}}},
  };
}

std::vector<CommandRow> ObjectCommands() {
  const FlagRow collection = {"collection", "NAME", "", "Collection of the type object."};
  const FlagRow hex = {"hex", "", "", "Names are given, and shown in tables, in hexadecimal."};
  const FlagRow expect = {"expect-version", "VERSION", "", "The object must have this version."};
  return {
      {"object put",
       "NAME FILE",
       "Writes an object, which appears as a whole. FILE '-' is standard input. It goes on if a "
       "node dies; --timeout applies to each piece. Exit code 1 if the condition fails.",
       {collection,
        hex,
        expect,
        {"absent", "", "", "The object must not exist."},
        {"ttl", "TIME", "", "The object expires after this time, such as 30s or 7d."},
        {"content-type", "TYPE", "", "Names the kind of content, such as image/png."},
        {"meta", "KEY=VALUE", "", "Keeps a text with the object. It may be repeated."},
        {"size", "BYTES", "", "Refuses an input of any other size, as from a broken pipe."}}},
      {"object get",
       "NAME [FILE]",
       "Reads an object into FILE, which appears as a whole, or else to standard output. It checks "
       "all bytes, and goes on if a node dies. Exit code 1 if there is no such object.",
       {collection,
        hex,
        kAt,
        {"offset", "BYTES", "0", "Skips so many bytes."},
        {"length", "BYTES", "", "Reads at most so many bytes."},
        {"of-version", "VERSION", "", "Reads only this version, to continue an earlier get."}}},
      {"object stat",
       "NAME",
       "Shows the size, checksum and attributes of an object. Exit code 1 if there is none.",
       {collection, hex, kAt}},
      {"object rm",
       "NAME",
       "Removes an object. Exit code 1 if there is none, or if it has another version.",
       {collection, hex, expect}},
      {"object ls",
       "[PREFIX]",
       "Lists objects in order, with their sizes and the times of their writes. Columns are "
       "separated by tabs.",
       {collection, hex, kAt, {"limit", "COUNT", "0", "At most so many objects; 0: all."}}},
  };
}

std::vector<CommandRow> ChangeCommands() {
  const FlagRow after = {"after", "VERSION", "",
                         "Begins after a version, a time like 2026-03-01T12:00:00Z, or one ago "
                         "like -5m, instead of now."};
  return {
      {"watch",
       "[KEY]",
       "Waits until a key may have changed. It shows the version for the next --after. It waits "
       "for ever unless --timeout is given; exit code 1 if that comes first.",
       {kCollection,
        kHex,
        after,
        {"prefix", "PREFIX", "", "Watches all keys that begin with this, instead of KEY."}}},
      {"subscribe",
       "[START] [END]",
       "Shows every change of the keys, one a line. A line `mark` says that all changes up to its "
       "version were shown; go on from there with --after. With --output json, each line is one "
       "object. It runs for ever unless --timeout or --limit is given. Exit code 4 if the history "
       "is gone.",
       {kCollection,
        kHex,
        kPrefix,
        after,
        {"limit", "COUNT", "0", "Ends after at least so many changes; 0: never."},
        {"keys-only", "", "", "Leaves the values out."},
        {"by-key", "", "", "Orders only the changes of each key, so that no range waits."}}},
  };
}

std::vector<CommandRow> LogCommands() {
  const FlagRow collection = {"collection", "NAME", "default", "Collection of the type log."};
  const FlagRow partition = {"partition", "NUMBER", "0", "Partition of the stream."};
  return {
      {"log append",
       "STREAM [VALUE]",
       "Appends one record, or one for each line of standard input, in order. Exit code 1 if "
       "--expect fails or a line is wrong.",
       {collection,
        kHex,
        {"key", "KEY", "", "Key of the records. It chooses their partition."},
        {"key-separator", "TEXT", "", "Each line begins with a key and this, such as : or tab."},
        {"partition", "NUMBER", "", "Partition; otherwise that of the key, or 0 without one."},
        {"header", "NAME=VALUE", "", "Header of the records. It may be repeated."},
        {"expect", "OFFSET", "", "Appends VALUE only if it gets this offset."},
        {"encoding", "NAME", "", "Converts the input to UTF-8, as a byte order mark does."},
        {"durability", "MODE", "", "quorum waits for the quorum even in an async collection."}}},
      {"log read",
       "STREAM",
       "Shows the values of all partitions, one a line, from the oldest record on. With --output "
       "json, each line is one object.",
       {collection,
        kHex,
        kStale,
        kAt,
        {"partition", "NUMBER", "", "Reads only this partition."},
        {"from", "OFFSET", "", "Begins at this offset of --partition, or else of partition 0."},
        {"from-time", "TIME", "", "Begins at a time like 2026-03-01T12:00:00Z or -5m."},
        {"from-end", "", "", "Begins behind the newest record."},
        {"group", "NAME", "", "Reads as a member of this group, and stores how far it got."},
        {"follow", "", "", "Waits for new records, for ever unless --timeout is given."},
        {"limit", "COUNT", "0", "Ends after so many records; 0: no limit."},
        {"skip-trimmed", "", "", "Goes on at the oldest record if the next one is trimmed."},
        {"at-least", "VERSION", "", "Waits for this version, such as that of an early answer."},
        {"details", "", "", "Shows partition, offset, time and key before each value."}}},
      {"log trim",
       "STREAM",
       "Removes the oldest records of a partition. Repeating it is safe.",
       {collection, partition, {"before", "OFFSET", "", "The records below this offset go."}}},
      {"log describe",
       "STREAM",
       "Shows the partitions that are in use, and how far the groups have read them.",
       {collection, kAt, {"group", "NAME", "", "Shows only this group."}}},
      {"log ls", "[PREFIX]", "Lists the streams. In JSON, each line is one object.", {collection}},
      {"log set-position",
       "STREAM OFFSET",
       "Lets a group read on at an offset; 0 removes its position. Exit code 1 while a member "
       "reads the partition, or if it ends before that offset.",
       {collection, partition, {"group", "NAME", "", "Group of readers."}}},
  };
}

std::vector<CommandRow> ClientLeaseCommands() {
  return {
      {"client-lease grant",
       "",
       "Creates a client lease and shows its id. Keys of `kv set --lease` are deleted when it "
       "ends.",
       {{"ttl", "TIME", "1m", "It ends when it was not kept alive for this long."}}},
      {"client-lease keep-alive",
       "ID",
       "Keeps a client lease alive. It runs for ever unless --timeout is given. Exit code 1 if the "
       "lease has ended, and 3 shortly before it may end because no renewal was answered.",
       {{"once", "", "", "Renews it once and ends."}}},
      {"client-lease revoke",
       "ID",
       "Ends a client lease and deletes its keys. Repeating it is safe.",
       {}},
      {"client-lease get",
       "ID",
       "Shows the remaining time and the keys of a client lease. Exit code 1 if it has ended.",
       {kHex}},
  };
}

std::vector<FlagRow> CollectionOptionFlags() {
  return {
      {"replicas", "COUNT", "0", "Voting replicas of each range: 1, 3, 5 or 7; 0: the default."},
      {"split-size-bytes", "BYTES", "0", "Size at which a range splits; 0: the servers' flag."},
      {"split-requests-per-second", "COUNT", "0", "Requests at which it splits; 0: as above."},
      {"split-cpu-millicores", "COUNT", "0", "Thousandths of a core at which it splits."},
      {"split-read-bytes-per-second", "BYTES", "0", "Bytes read a second at which it splits."},
      {"split-written-bytes-per-second", "BYTES", "0", "Bytes written at which it splits."},
      {"require", "NAME=VALUE,...", "none", "Labels of --locality that its stores must have."},
      {"history", "TIME", "0", "Keeps replaced and deleted values readable, for example for 7d."},
      {"real-time-order", "", "", "Waits out the distance between clocks before each answer."},
      {"no-real-time-order", "", "", "Switches --real-time-order off."},
      {"durability", "MODE", "quorum", "With async, writes are answered before a quorum has them."},
      {"quota-bytes", "BYTES", "0", "Refuses more data beyond this size; 0: no limit."},
      {"retention", "TIME", "0", "Log: trims records at this age, such as 7d; 0: never."},
      {"retention-bytes", "BYTES", "0", "Log: trims each partition to this size; 0: never."},
      {"keep", "TIME", "1h", "Object: readers of a replaced object get so long to finish."},
      {"levels", "LEVEL,...", "10s:6h:1,5m:7d:2,1h:400d:4",
       "Time series: INTERVAL:KEEP:BUCKETS_JOINED for each level; a KEEP of 0 is for ever."},
  };
}

std::vector<CommandRow> CollectionCommands() {
  std::vector<FlagRow> create = CollectionOptionFlags();
  create.insert(
      create.begin(),
      {{"type", "TYPE", "kv", "What it holds: kv, log, object or timeseries."},
       {"partitions", "COUNT", "1", "Log: partitions of each stream, for good; at most 1,024."}});
  return {
      {"collection create", "NAME",
       "Creates a collection. Repeating it is safe, and leaves the options of one that is there as "
       "they are.",
       create},
      {"collection ls", "", "Lists the collections.", {}},
      {"collection describe", "NAME", "Shows a collection with its options.", {}},
      {"collection update", "NAME",
       "Changes options of a collection while it serves; those that are not given stay. Splits, "
       "merges and moves of replicas follow by themselves.",
       CollectionOptionFlags()},
      {"collection drop",
       "NAME",
       "Removes a collection with all its keys, for good. If it breaks off, repeat it.",
       {kYes}},
  };
}

std::vector<CommandRow> AdminCommands() {
  return {
      {"range ls",
       "",
       "Lists the ranges in key order, with their leaders, members, and what the 1,000 busiest "
       "have "
       "to do.",
       {{"collection", "NAME", "", "Only the ranges of this collection."}, kHex}},
      {"range describe",
       "RANGE",
       "Shows one range as its leader sees it; `explain KEY` says it in words.",
       {kHex}},
      {"range split",
       "KEY",
       "Splits the range that holds KEY, so that KEY begins the right half. Repeating it is safe.",
       {kCollection, kHex}},
      {"range merge",
       "RANGE [RIGHT]",
       "Merges a range, by its id, with its right neighbour, which must be on the same stores. "
       "With "
       "the neighbour's id, RIGHT, it may be repeated; without, a repetition absorbs the next one.",
       {}},
      {"range replicas",
       "RANGE [CHANGE] [STORE] [NEW]",
       "Shows the replicas of a range, or changes them: add STORE, remove STORE, or replace STORE "
       "NEW. Repeating it is safe and goes on where it ended; waits ten minutes unless --timeout "
       "is "
       "given.",
       {}},
      {"lease transfer",
       "RANGE STORE",
       "Hands the leadership of a range to a store that holds a replica. RANGE and STORE are ids, "
       "as "
       "in `range ls` and `store ls`.",
       {}},
      {"cluster init",
       "",
       "Creates the cluster out of the nodes in the seed list. Repeating it is safe; waits a "
       "minute "
       "unless --timeout is given.",
       {}},
      {"cluster status",
       "",
       "Shows the cluster as a node sees it, and warns of plaintext, expiring certificates and an "
       "unfinished upgrade. Exit code 1 if it is not initialised.",
       {}},
      {"cluster upgrade",
       "",
       "Shows the cluster version, what each store knows, and when an upgrade finishes by itself.",
       {{"finish", "", "", "Finishes the upgrade now. The older program cannot run afterwards."}}},
  };
}

std::vector<CommandRow> StoreCommands() {
  return {
      {"store ls",
       "",
       "Lists the stores: whether they answer, how many ranges have a replica there, and where "
       "they "
       "are.",
       {}},
      {"store replace",
       "STORE NEW",
       "Moves every replica of a store, dead or alive, to another one, a range after the other. "
       "Ranges of which that one holds a replica already keep both, are named, and make the exit "
       "code 4. Repeating it goes on where it ended; waits ten minutes for each range unless "
       "--timeout is given.",
       {}},
      {"store drain",
       "STORE",
       "Has the cluster hand the store's leaderships to other stores, and give it neither "
       "leaderships "
       "nor replicas until `store undrain`. Its replicas stay.",
       {kWait}},
      {"store undrain",
       "STORE",
       "Makes the store one like any other again; also ends a decommissioning.",
       {}},
      {"store decommission",
       "STORE",
       "Has the cluster move everything off the store and take it off the list for good. "
       "Repeating it is safe.",
       {kWait}},
      {"plan",
       "[CHANGE]",
       "Shows what the cluster moves by itself, what it will move and has moved, and why; "
       "pause stops that until resume.",
       {}},
      {"store forget",
       "STORE",
       "Takes a store that holds no replica any more off the list, for good. Repeating it is safe.",
       {}},
  };
}

std::vector<CommandRow> CertsCommands() {
  const FlagRow dir = {"dir", "FOLDER", "certs",
                       "Holds the authority, and a folder for each node and user."};
  const FlagRow days = {
      "days", "COUNT", "",
      "How long a certificate lasts. Without it: five years for a node, one for a user."};
  const FlagRow renew = {"renew", "", "", "Replaces an existing certificate and its key."};
  const FlagRow out = {"out", "FOLDER", "", "Writes this folder instead of one in --dir."};
  return {
      {"certs create",
       "",
       "Makes an authority, and certificates for the nodes and for root. It needs no server, and "
       "never overwrites anything.",
       {{"nodes", "HOST,...", "",
         "Required: the names or IP addresses by which the nodes are called. Join several of one "
         "node with +, as in node1+10.0.0.1."},
        {"cluster", "NAME", "rasputin", "The name of the cluster in its certificates."},
        dir,
        days}},
      {"certs node",
       "HOST",
       "Makes the certificate of one node. Join several names with +. With --renew and only its "
       "first name, a node keeps its other names.",
       {dir, days, renew, out}},
      {"certs user",
       "NAME",
       "Makes the certificate of a user. The rights come from `user create`.",
       {dir, days, renew, out}},
      {"certs rotate",
       "STEP",
       "Changes the authority without downtime, in the steps add, switch and finish. Copy the "
       "folders to their nodes and clients after each step.",
       {dir}},
      {"certs show",
       "[PATH]",
       "Shows and checks the certificates of a file or folder. Without PATH it takes --certs-dir, "
       "or else ./certs. Exit code 1 if one cannot be used.",
       {}},
  };
}

std::vector<CommandRow> LoadCommands() {
  return {
      {"explain",
       "KEY",
       "Says in words which range holds KEY, where it is and who leads it, what it has to do, when "
       "it "
       "would split, and what was decided about it lately and why.",
       {kCollection, kHex}},
      {"top",
       "",
       "Shows the busiest ranges, the stores and the newest decisions, again each second on a "
       "terminal, otherwise once.",
       {{"once", "", "", "Shows them once, on a terminal too."},
        {"rows", "COUNT", "20", "At most so many ranges and decisions, up to 1000."}}},
  };
}

// Those that act against the protocol's own judgement.
std::vector<CommandRow> WithdrawCommands() {
  return {
      {"store withdraw",
       "STORE",
       "Has every store that is reached withdraw what it promised to a leader on STORE, which must "
       "be "
       "proved dead, so that others may lead at once. If STORE is NOT dead it may serve stale "
       "reads "
       "for about a lease; no write is lost. A store that was heard less than half a lease ago (1 "
       "s) "
       "is refused: so long is waited for first, which is enough after a kill. Every store keeps "
       "a trace: store audit.",
       {{"i-proved-that-this-store-is-dead", "STORE", "",
         "Required: the id once more. Its process is known to be gone, or its machine to be off; "
         "that it does not answer is no proof."}}},
      {"store audit",
       "",
       "Shows what operators did against the protocol's own judgement: promises withdrawn, ranges "
       "recovered from a survivor.",
       {}},
  };
}

const FlagRow kConfirmed = {
    "wait", "", "",
    "Waits up to 10 s until all stores enforce the change. Exit code 1 if some do not yet."};

std::vector<CommandRow> RoleCommands() {
  const FlagRow allow = {"allow", "GRANT", "", "Adds this grant. It may be repeated."};
  return {
      {"role create",
       "NAME",
       "Creates a role, which is a list of grants. Grants have these forms:\n\n"
       "  read:orders            all keys of the collection orders\n"
       "  write:orders/eu/       the keys that begin with eu/\n"
       "  read,write:orders=top  the single key top, with two actions\n"
       "  read:orders@a..m       the keys from a up to, but without, m; either may be left out\n"
       "  read:orders/%00%FF     any byte of a key may be written as %XX\n"
       "  'read:logs-*'          all collections whose names begin so; * alone means all\n"
       "  manage:orders          creating, updating and dropping the collection\n"
       "  inspect                seeing ranges, stores, loads and plans\n"
       "  operate                changing ranges, stores and placement\n"
       "  admin                  changing users, roles and tokens\n\n"
       "No action includes another one, and cas and del need both read and write.",
       {allow, kConfirmed}},
      {"role update",
       "NAME",
       "Adds and removes grants of a role. The others stay. `role create --help` explains grants.",
       {allow,
        {"remove", "GRANT", "", "Removes this grant, as `role ls` shows it. It may be repeated."},
        kConfirmed}},
      {"role delete", "NAME", "Deletes a role that no user has.", {kConfirmed}},
      {"role ls", "[NAME]", "Lists all roles, or one, with their grants.", {}},
  };
}

std::vector<CommandRow> UserCommands() {
  const FlagRow role = {"role", "NAME,...", "", "Gives the user these roles. It may be repeated."};
  return {
      {"user create",
       "NAME",
       "Creates a user. To call the cluster he needs `token create NAME` or `certs user NAME`.",
       {role, kConfirmed}},
      {"user update",
       "NAME",
       "Adds and removes roles of a user. The others stay.",
       {role,
        {"remove", "NAME,...", "", "Takes these roles away. It may be repeated."},
        kConfirmed}},
      {"user delete", "NAME", "Deletes a user and his tokens.", {kConfirmed}},
      {"user ls", "[NAME]", "Lists all users with their roles, or one with his grants too.", {}},
      {"whoami", "", "Shows who you are to the cluster, and what you may do.", {}},
  };
}

std::vector<CommandRow> CredentialCommands() {
  return {
      {"token create",
       "[USER]",
       "Makes a token for a user, or for yourself. It is shown only this once.",
       {{"out", "PATH", "",
         "Writes it to a file that only you can read, instead of standard output. A file that "
         "holds an older token is replaced."},
        {"days", "COUNT", "90", "How long it lasts."},
        kConfirmed}},
      {"token revoke", "ID", "Revokes a token, by the id that `token ls` shows.", {kConfirmed}},
      {"token ls", "[USER]", "Lists the tokens that you may see, without their secrets.", {}},
      {"certs refuse",
       "[CERTIFICATE]",
       "Has the cluster refuse all certificates of a stolen key. CERTIFICATE is a file, its "
       "folder, "
       "or the key id that `certs show` prints. Without it, the refused keys are listed.",
       {{"note", "TEXT", "", "Says whose key it is. A file gives the name in its certificate."},
        {"undo", "", "", "Accepts the key again."},
        kConfirmed}},
  };
}

CommandRow BenchCommand() {
  return {
      "bench",
      "",
      "Measures throughput, latency and CPU under load. Its keys are in a collection of its own, "
      "which it drops at the end. CPU of servers is counted where they "
      "run on this machine; OTHERS is the share of its processors that other processes took.",
      {{"operations", "LIST", "set,get,cas",
        "What to do, each alone: set, get, cas, scan (1 to 100 rows), ycsb-a to ycsb-f, txn "
        "(compares and sets three keys), transfer (reads three keys, then sets them if "
        "unchanged)."},
       {"outstanding", "LIST", "1,64,256",
        "How many operations are under way at most; 1600 with --pipeline, or else 1024 with "
        "--rate."},
       {"pipeline", "", "",
        "Uses the Pipeline stream, and for etcd transactions of 100 operations."},
       {"lean-client", "", "",
        "Speaks gRPC without the gRPC library, whose cost can hide what the servers can do."},
       {"request-ids", "", "", "Gives each write a RequestId, as the C++ client does."},
       {"rate", "COUNT", "0",
        "Starts so many operations a second, and measures latency from the intended start. With 0, "
        "one starts whenever one ends."},
       {"distribution", "NAME", "",
        "Chooses keys: uniform, zipfian, hot (nine of ten operations on one key) or tail (sets "
        "append keys, reads prefer the newest). Without it: uniform, or as YCSB defines."},
       {"ranges", "COUNT", "1", "Splits the keys into so many ranges first."},
       {"splits", "COUNT", "0",
        "Splits the first range so often during each loop; the JSON has the stall of each."},
       {"subscribers", "COUNT", "0",
        "So many streams follow the sets; shows their events and delay."},
       {"skip-load", "", "",
        "Does not write the keys first. Reads then need a --collection that holds them."},
       {"connections", "COUNT", "4", "TCP connections to each node."},
       {"threads", "COUNT", "1", "Threads of the client; each serves some of the connections."},
       {"keys", "COUNT", "100000", "How many different keys."},
       {"value-size", "BYTES", "256", "Size of a value."},
       {"seconds", "SECONDS", "10", "How long each loop is counted, for example 0.5."},
       {"warmup", "SECONDS", "2", "How long each loop runs before."},
       {"rounds", "COUNT", "1", "How often each loop is repeated; 3 with --compare."},
       {"collection", "NAME", "",
        "Writes --keys keys `bench-...` into this collection instead; they stay."},
       {"any-node", "", "", "Goes to the endpoints in turn instead of to the leaders."},
       {"etcd", "HOST:PORT,...", "", "Drives this etcd cluster instead, with the same load."},
       {"etcd-certs-dir", "PATH", "",
        "Calls etcd with TLS. The folder holds ca.crt, and tls.crt and tls.key if etcd wants "
        "them."},
       {"compare", "", "", "Drives both clusters in turn and shows them in one table."},
       {"pids", "NAME=PID,...", "",
        "Processes whose CPU is counted, instead of those found by their ports; names of etcd's "
        "begin with etcd."},
       {"result", "PATH", "", "Also writes the result as JSON to a file."}}};
}

std::vector<CommandRow> BackupCommands() {
  const FlagRow collections = {"collection", "NAME,...", "",
                               "Only these collections instead of all."};
  return {
      {"backup",
       "FOLDER",
       "Saves all collections as of one moment in a new or empty folder, while the cluster serves. "
       "Users, roles and tokens are not saved.",
       {collections,
        {"follow", "", "",
         "Goes on to save every change until Ctrl-C, and shows a line for each mark that is "
         "durable. It continues a backup that the folder holds."},
        {"mark-interval", "TIME", "1s", "How often --follow makes the changes durable."},
        {"bytes-per-second", "BYTES", "0", "Copies the rows no faster than this; 0: no limit."},
        {"hold", "TIME", "5m", "The copying survives an outage of this length; 1s to 10m."}}},
      {"verify-backup",
       "FOLDER",
       "Reads a whole backup, and shows its collections and the marks between which it can be "
       "restored. It needs no cluster. Exit code 1 if it is damaged or incomplete.",
       {}},
      {"restore",
       "FOLDER",
       "Checks a backup, and loads it into collections that are empty or do not exist. If it "
       "breaks off, repeat it.",
       {collections,
        {"at", "VERSION", "",
         "Restores this mark or time, such as 2026-03-01T12:00:00Z, instead of the last mark."},
        {"into", "NAME", "", "Gives the one collection that is restored another name."},
        {"with-leased-keys", "", "",
         "Also restores keys that had a client lease. They then stay for good."},
        {"without-options", "", "", "Leaves the options of the collections as they are."}}},
  };
}

std::vector<CommandRow> MetricsCommands() {
  const FlagRow collection = {"collection", "NAME", "metrics",
                              "Collection of the type timeseries."};
  return {
      {"metrics record",
       "METRIC VALUE",
       "Records a value. With VALUE '-', it records one from each line of standard input. Write "
       "'--' before a negative value.",
       {collection,
        {"label", "NAME=VALUE", "", "A label of the series; may be repeated."},
        {"time", "TIME", "", "When it was measured, like 2026-03-01T12:00:00Z or -5m."},
        {"encoding", "NAME", "", "Of input that is not UTF-8 and has no byte order mark."},
        {"durability", "MODE", "", "With quorum, it waits even in a collection that is async."}}},
      {"metrics query",
       "METRIC",
       "Adds up the values of a metric. Exit code 1 if there are none. It also takes --output "
       "openmetrics.",
       {collection,
        {"label", "NAME=VALUE", "",
         "Only series with this label, or with NAME!=VALUE without it; may be repeated."},
        {"by", "NAME,...", "", "Shows a group for each value of these labels."},
        {"quantile", "NUMBER,...", "", "Shows these quantiles, like 0.5,0.99."},
        {"last", "TIME", "1h", "The length of the span."},
        {"from", "TIME", "", "Its beginning instead, like 2026-03-01T12:00:00Z or -2d."},
        {"to", "TIME", "", "Its end."},
        {"step", "TIME", "", "Shows a row for each part of the span of this length."},
        kAt,
        {"at-least", "VERSION", "", "Waits for this version, such as that of an early answer."}}},
      {"metrics series",
       "[PREFIX]",
       "Lists the metrics with most series, and their labels with most values.",
       {collection}},
  };
}

CommandTable MakeTable() {
  CommandTable table;
  table.program = "rasputin";
  table.sentence =
      "Talks to a Rasputin cluster. Exit codes: 0 done, 1 the answer is no (a missing key, a "
      "failed "
      "cas),\n2 wrong usage, 3 the cluster could not be reached, 4 refused, 5 outcome unknown.";
  table.flags = {
      {"endpoints", "HOST:PORT,...", "127.0.0.1:8880",
       "Client addresses of nodes; one is enough. RASPUTIN_ENDPOINTS changes the default."},
      {"certs-dir", "PATH", "",
       "Switches TLS on. The folder holds ca.crt, and your tls.crt and tls.key unless you use a "
       "token. RASPUTIN_CERTS_DIR gives the default."},
      {"token-file", "PATH", "",
       "File that holds your token; it needs --certs-dir. RASPUTIN_TOKEN_FILE gives the default."},
      {"timeout", "TIME", "10s",
       "How long to try, for example 500ms or 1m. Unless it is given, nodes to which no connection "
       "can be made are given up after 5 s, and commands that say so wait longer."},
      {"output", "FORMAT", "table", "table, or json: one JSON value on standard output."},
      {"version", "", "", "Shows the version, the commit and the formats that can be read."},
  };
  for (const auto& commands :
       {KvCommands(), BulkCommands(), BackupCommands(), TxnCommands(), ChangeCommands(),
        ClientLeaseCommands(), LogCommands(), ObjectCommands(), MetricsCommands(),
        CollectionCommands(), AdminCommands(), LoadCommands(), StoreCommands(), WithdrawCommands(),
        CertsCommands(), RoleCommands(), UserCommands(), CredentialCommands()}) {
    table.commands.insert(table.commands.end(), commands.begin(), commands.end());
  }
  table.commands.push_back(BenchCommand());
  table.commands.push_back(
      {"completion bash",
       "",
       "Prints a completion script for bash. Use it with: source <(rasputin completion bash).",
       {}});
  return table;
}

}  // namespace

const CommandTable& Commands() {
  static const CommandTable* const table = new CommandTable(MakeTable());
  return *table;
}

}  // namespace rasputin::client
