// The rows of the commands on keys, transactions, changes and backups.

#include <vector>

#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {
namespace {

const FlagRow kFile = {"file", "PATH", "",
                       "Reads the value from a file, byte for byte, instead of the operand."};
const FlagRow kPrefix = {"prefix", "PREFIX", "", "Only keys that begin with this; instead of END."};
const FlagRow kSnapshot = {
    "snapshot", "", "",
    "Names the version on standard error, and keeps it readable for ten minutes."};
const FlagRow kEachPage = {"each-page", "", "",
                           "Reads each page at a moment of its own, so the cluster keeps no old "
                           "values. It can show a part of a transaction."};
const FlagRow kTtl = {"ttl", "TIME", "", "The value expires after this time, such as 30s or 7d."};
const FlagRow kLease = {"lease", "ID", "", "The key is deleted when this client lease ends."};
const FlagRow kKeepExpiry = {
    "keep-expiry", "", "",
    "A key that exists keeps its expiry and its client lease; --ttl applies only to a new one."};

CommandRow KvScanRow() {
  return {
      "kv scan",
      "[START] [END]",
      "Lists keys in order from START (inclusive) to END (exclusive), as of one moment. Columns "
      "are separated by "
      "tabs; bytes that cannot be shown are escaped, and values cut after 200 bytes: use --output "
      "json for all of them. It goes on as long as rows arrive, unless --timeout is given. If it "
      "breaks off, the last line says so, or the JSON has no end.",
      {kCollection,
       kHex,
       kPrefix,
       kSnapshot,
       kEachPage,
       kAt,
       kStale,
       kAtLeast,
       {"limit", "COUNT", "0", "At most this many keys; 0: all."},
       {"reverse", "", "", "Begins with the last key."},
       {"keys-only", "", "", "Leaves the values out."}}};
}

}  // namespace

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
       "Writes a key, replacing any earlier value. VALUE '-' is read from standard input.",
       {kCollection,
        kHex,
        kFile,
        kTtl,
        {"durability", "MODE", "",
         "With quorum, the write waits for a quorum even in an async collection."},
        kLease,
        kKeepExpiry,
        kIdempotencyKey}},
      {"kv cas",
       "KEY [NEW]",
       "Writes a key if it holds what is expected. NEW '-' is read from standard input; if the "
       "condition fails, the current value is shown and the exit code is 1.",
       {kCollection,
        kHex,
        kFile,
        kTtl,
        kLease,
        kKeepExpiry,
        kIdempotencyKey,
        {"expect", "VALUE", "", "The key must hold this value."},
        {"expect-version", "VERSION", "", "The key must have this version."},
        {"absent", "", "", "The key must not exist."}}},
      {"kv add",
       "KEY AMOUNT",
       "Adds to the whole number in a key atomically, and shows the sum. AMOUNT is decimal and may "
       "be negative. A missing key counts as 0.",
       {kCollection,
        kHex,
        {"ttl", "TIME", "", "If this creates the key, it expires after this time, such as 1m."},
        kIdempotencyKey}},
      {"kv del",
       "[KEY]",
       "Removes a key and shows the value it had; exit code 1 if there was none. With --prefix "
       "instead of KEY it removes all keys with that prefix: it counts them, asks on a terminal, "
       "and gives up after a minute without progress. Keys that are written meanwhile stay. "
       "Repeating it is safe.",
       {kCollection,
        kHex,
        {"raw", "", "", "Writes the bytes of the value alone."},
        {"prefix", "PREFIX", "", "Removes every key that begins with this."},
        {"dry-run", "", "", "Only counts what --prefix would remove."},
        kIdempotencyKey,
        kYes}},
      KvScanRow(),
      {"kv count",
       "[START] [END]",
       "Counts the keys from START (inclusive) to END (exclusive), as of one moment.",
       {kCollection, kHex, kPrefix, kEachPage, kAt}},
  };
}

std::vector<CommandRow> BulkCommands() {
  return {
      {"kv copy",
       "[KEY]",
       "Copies a key, or all with a prefix, from --collection to another collection, with their "
       "exact values and their expiries. It replaces keys, and deletes none. Exit code 1 if "
       "nothing was copied, or a key with a client lease was left out. Repeating it is safe.",
       {kCollection,
        kHex,
        {"to", "NAME", "", "The collection that gets the keys."},
        {"prefix", "PREFIX", "", "Copies every key that begins with this."},
        kAt}},
      {"kv export",
       "[START] [END]",
       "Writes rows to standard output, one JSON object a line, with the fields of `kv scan "
       "--output json`; bytes that are no text are in key_base64 and value_base64. It goes on as "
       "long as rows arrive, unless --timeout is given. If it breaks off, the last line is not "
       "valid JSON. The rows are of one moment, and have their expiries.",
       {kCollection,
        kHex,
        kPrefix,
        kSnapshot,
        kEachPage,
        kAt,
        {"format", "FORMAT", "jsonl",
         "jsonl, csv or spreadsheet; `kv import` gets the exact bytes back from each. In csv, an "
         "apostrophe stands before what would be a formula. spreadsheet is CSV that also keeps 007 "
         "or 1-2 from becoming a number or date."},
        {"separator", "CHARACTER", ",", "What stands between columns: a comma, ;, | or tab."}}},
      {"kv import",
       "[FILE]",
       "Writes the rows of a file, or of standard input, replacing existing keys. The input is "
       "JSON objects in lines or in an array, or CSV with a line that names the columns. Keys of "
       "`kv export` expire when they would have. Those that have expired or had a client lease, "
       "such as locks, are left out. It names each line that is wrong, and stops at the first one. "
       "Exit code 1 for a wrong line, a leased key or a repeated key. It gives up after a minute "
       "without progress; you can then run it again.",
       {kCollection,
        {"format", "FORMAT", "",
         "jsonl or csv. By default, the format is detected from the first character."},
        {"key-column", "NAME", "key", "Column or field that holds the key."},
        {"value-column", "NAME", "value", "Column or field that holds the value."},
        {"value", "json", "", "Stores each whole row, as a JSON object, instead of one column."},
        {"separator", "CHARACTER", "",
         "What stands between columns of CSV. A comma, ;, | and tab are recognised without it."},
        {"trim", "", "", "Leaves out the blanks around cells of CSV that stand in no quotes."},
        {"encoding", "NAME", "",
         "The input's encoding as `iconv --list` names it, for example windows-1252. The default "
         "is UTF-8, or what a byte order mark says."},
        {"skip-leased", "", "", "Accepts that keys with a client lease are left out."},
        {"with-leased-keys", "", "",
         "Writes such keys without their leases. A lock then stays taken for good."},
        {"last-wins", "", "", "Accepts that a key has several rows, of which the last counts."},
        {"without-expiry", "", "", "Makes all keys permanent, also those that have expired."},
        {"keep-expiry", "", "",
         "Says that every `expires` is as `kv export` writes it, however far ahead. Refuses any "
         "other, instead of taking it for other data. It includes --skip-leased."},
        {"one-header", "", "", "All lines below the header of CSV are rows, whatever they hold."},
        {"keep-going", "", "", "Leaves wrong lines out and goes on."}}},
  };
}

namespace {

CommandRow RestoreCommand(const FlagRow& collections) {
  return {
      "restore",
      "FOLDER",
      "Checks a backup, and loads it into collections that are empty or do not exist. If it "
      "breaks off, repeat it.",
      {collections,
       {"at", "VERSION", "",
        "Restores the data as of this version or time, such as 2026-03-01T12:00:00Z, instead of "
        "the last restore point."},
       {"key-file", "FILE", "", "The key of an encrypted backup."},
       {"into", "NAME", "",
        "Restores a collection under this name. With a * for their own names, as in '*-before', "
        "it applies to several."},
       {"with-leased-keys", "", "",
        "Also restores keys that had a client lease. They then stay for good."},
       {"revision-min", "N", "0",
        "A keyspace goes on at this revision or above. Use it if its clients have seen a higher "
        "one in another cluster."},
       {"without-keyspace-users", "", "",
        "Keyspaces of etcd do not get their own users back, and so ask for no password."},
       {"without-options", "", "", "Leaves the options of the collections as they are."},
       {"with-retention", "", "",
        "Accepts that logs and time series lose what has grown too old, however much that is."},
       {"without-retention", "", "",
        "Logs and time series keep all, until you set their retention again. Expiries stay."},
       {"with-rights", "", "", "Also restores users, roles and tokens. It needs the right admin."},
       {"only-rights", "", "", "Restores users, roles and tokens, and no collection."},
       {"lost", "", "",
        "Restores only the ranges that have lost all replicas, and keeps all that has survived."},
       {"dry-run", "", "",
        "Checks everything and says which data would be too old to keep, but changes nothing."}}};
}

}  // namespace

std::vector<CommandRow> BackupCommands() {
  const FlagRow collections = {"collection", "NAME,...", "",
                               "Only these collections instead of all."};
  return {
      {"backup",
       "FOLDER",
       "Saves all collections as of one moment in a new or empty folder, while the cluster serves. "
       "FOLDER may also be s3://BUCKET/PREFIX, which needs --key-file or --unencrypted. "
       "A user with the right admin also saves users, roles and tokens.",
       {collections,
        {"follow", "", "",
         "Goes on to save every change until Ctrl-C, and shows a line for each durable restore "
         "point (`mark`). It continues a backup that the folder holds."},
        {"window", "TIME", "",
         "Follows for ever, and keeps the restore points of this time, such as 7d. It takes new "
         "full copies and removes old files by itself."},
        {"shorten-window", "", "",
         "A shorter --window than before applies at once, and not only after a day."},
        {"key-file", "FILE", "",
         "Encrypts the backup with this key; `openssl rand -hex 32` makes one."},
        {"unencrypted", "", "", "Writes to a bucket without a key, so its readers see all data."},
        {"name", "NAME", "", "The cluster lists the backup under this name instead of FOLDER."},
        {"overdue-after", "TIME", "",
         "The cluster warns when the last restore point is this old; 0: never. Without it, "
         "RASPUTIN_BACKUP_OVERDUE_AFTER applies, or else 5m for a backup that follows."},
        {"keep", "COUNT", "",
         "Saves into a new subfolder of FOLDER, checks it, and then deletes all but this many of "
         "the newest backups there."},
        {"mark-interval", "TIME", "1s", "How often --follow makes the changes durable."},
        {"bytes-per-second", "BYTES", "0", "Copies the rows no faster than this; 0: no limit."},
        {"hold", "TIME", "5m", "The copying survives an outage of this length; 1s to 10m."},
        {"with-rights", "", "", "Saves the rights also with --collection, and fails if it cannot."},
        {"without-rights", "", "", "Leaves out users, roles and tokens."}}},
      {"verify-backup",
       "FOLDER",
       "Reads a whole backup, and shows its collections and its first and last restore points. "
       "It needs no cluster. Exit code 1 if it is damaged or incomplete.",
       {{"key-file", "FILE", "", "The key of an encrypted backup."}}},
      RestoreCommand(collections),
  };
}

std::vector<CommandRow> EtcdCommands() {
  return {
      {"etcd import",
       "NAME [FILE]",
       "Copies the keys, leases and users of etcd's snapshot FILE, or of a running etcd, into a "
       "new collection of the type etcd. Without --follow, it fails if a key without a lease "
       "changes meanwhile. If it fails, repeat it. Exit code 1 if the file is damaged.",
       {{"from", "URL,...", "", "Members of a running etcd, like https://10.0.0.1:2379."},
        {"follow", "", "",
         "Copies while programs write, and keeps up. When it prints `caught up`, stop them, and "
         "type `finish` or send SIGUSR1."},
        {"quiet-time", "TIME", "3s",
         "--follow finishes only when nobody has written for so long. It waits --timeout for the "
         "last write. Without this flag, it also waits longer than the pauses that it has seen."},
        {"revision-min", "N", "0",
         "A keyspace goes on at this revision or above. Use it if its clients have seen a higher "
         "one in another cluster."},
        {"with-users", "", "",
         "Lets etcd's users, roles, passwords and switch of authentication replace the keyspace's "
         "own."},
        {"without-users", "", "",
         "Leaves them out. Bringing them needs the right admin, and etcd's role root."},
        {"skip-hash-check", "", "", "Accepts a FILE without a checksum, such as member/snap/db."},
        {"cacert", "PATH", "", "File with the authority of etcd's certificate."},
        {"cert", "PATH", "", "File with your certificate for etcd."},
        {"key", "PATH", "", "File with the key of that certificate."},
        {"user", "NAME[:PASSWORD]", "", "User of etcd who may read all keys and leases."},
        {"password", "TEXT", "", "Password of that user."},
        {"password-file", "PATH", "",
         "File that holds the password, which others then cannot see."}}},
      {"etcd export",
       "NAME FILE",
       "Writes the keys, leases, users and roles of a keyspace into a new file for `etcdutl "
       "snapshot restore`. If there are users, that needs the right admin. Meanwhile the folder "
       "needs room for a second copy.",
       {}},
      {"etcd delete",
       "NAME PREFIX",
       "Deletes all keys of a keyspace that begin with a prefix. It takes many small revisions, so "
       "it delays no writer. It counts them, asks on a terminal, and otherwise needs --yes.",
       {kHex, {"dry-run", "", "", "Only counts the keys."}, kYes, kAll}},
  };
}

std::vector<CommandRow> TxnCommands() {
  return {
      {"txn",
       "",
       "Runs lines from standard input as one transaction. They have these forms:\n\n"
       "  if KEY value VALUE | version VERSION | absent | present\n"
       "  set KEY VALUE [--ttl TIME] [--lease ID] [--keep-expiry]\n"
       "  add KEY AMOUNT [--ttl TIME]\n"
       "  append STREAM VALUE [--key KEY] [--partition NUMBER] [--header NAME=VALUE]\n"
       "  del KEY\n"
       "  get KEY          shows the key as it was before the transaction\n"
       "  else             what follows runs instead if a condition fails\n"
       "  collection NAME  contains the keys or streams of the lines that follow\n"
       "  # a comment\n\n"
       "Put a word with blanks in 'single quotes', or in \"double quotes\" with the escapes of C.\n"
       "Exit code 1 if a condition fails.",
       {kCollection,
        kHex,
        {"file", "PATH", "", "Reads the lines from this file."},
        kIdempotencyKey,
        {"encoding", "NAME", "",
         "Names the encoding of a text that is not UTF-8 and has no byte order mark."}}},
      {"snapshot",
       "[START] [END]",
       "Takes a snapshot of the keys and shows its version. Use that with --at and --after. It "
       "saves nothing; `backup` does.",
       {kCollection,
        kHex,
        kPrefix,
        {"hold", "TIME", "1m", "Keeps the version readable for this long, at most 10m."},
        {"at", "VERSION", "", "Prolongs this snapshot instead of taking a new one."}}},
  };
}

std::vector<CommandRow> ChangeCommands() {
  const FlagRow after = {"after", "VERSION", "",
                         "Begins after a version, a time like 2026-03-01T12:00:00Z, or a time ago "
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
       "Shows every change of the keys, one a line: `set`, `del` or `expire`. A line `mark` says "
       "that all changes up to its version were shown, and ends with the position for --after. The "
       "first line is a mark, and tells that the subscription has begun. With --output json, each "
       "line is one object. It runs for ever unless --timeout or --limit is given. Exit code 4 if "
       "the history is gone.",
       {kCollection,
        kHex,
        kPrefix,
        {"after", "POSITION", "",
         "Begins after the position of a mark, a time like 2026-03-01T12:00:00Z, or a time ago "
         "like -5m, instead of now."},
        {"after-version", "VERSION", "", "Begins after a version, such as that of a snapshot."},
        {"name", "NAME", "",
         "Goes on where this subscriber has stopped, and stores how far the output got. Name the "
         "same keys as for `subscriber create`."},
        {"at-most-once", "", "",
         "Lets --name write to a pipe. Changes count as processed once the pipe has them, so they "
         "are lost if its reader fails."},
        {"previous", "", "",
         "Shows the value that a change has replaced, in a line `was` before it."},
        {"limit", "COUNT", "0", "Ends after at least this many changes; 0: never."},
        {"keys-only", "", "", "Leaves the values out."},
        {"by-key", "", "",
         "Orders only the changes of each key, so that a slow range does not delay the others."}}},
      {"subscriber create",
       "NAME [START] [END]",
       "Creates a subscriber whose position the cluster stores, for `subscribe --name`. It shows "
       "the version after which it begins. The collection needs --history.",
       {kCollection,
        kHex,
        kPrefix,
        {"after", "POSITION", "", "Begins after the position of a mark, instead of now."}}},
      {"subscriber ls",
       "",
       "Lists the named subscribers of a collection, and how far each lags behind.",
       {kCollection, kHex}},
      {"subscriber remove",
       "NAME",
       "Removes a named subscriber with its position. Exit code 1 if there was none.",
       {kCollection,
        {"user", "USER", "", "Removes the subscriber of this user instead of yours."}}},
  };
}

std::vector<CommandRow> ClientLeaseCommands() {
  return {
      {"client-lease grant",
       "[TTL]",
       "Creates a client lease and shows its id. Keys of `kv set --lease` are deleted when it "
       "ends. TTL stands for --ttl, and a number alone counts seconds.",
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
      {"client-lease ls",
       "",
       "Lists the client leases that you may see. Columns are separated by tabs. In JSON, each "
       "line "
       "is one object.",
       {}},
  };
}

std::vector<CommandRow> LockCommands() {
  const FlagRow ttl = {
      "ttl", "TIME", "10s",
      "The lock of a dead holder is free after this time; a number counts seconds."};
  return {
      {"lock",
       "KEY [COMMAND...]",
       "Waits for a lock, and holds it while COMMAND runs. Write '--' before COMMAND, which finds "
       "the fencing token in RASPUTIN_LOCK_TOKEN, and whose exit code is passed on. COMMAND and "
       "its children get all signals, and the lock is kept until they have ended. If the lock is "
       "lost, COMMAND and its children get SIGTERM, and SIGKILL after a twentieth of --ttl; the "
       "exit code is then 5. Without COMMAND it shows the token and the holder, and holds the lock "
       "until Ctrl-C. Exit code 1 if that lock is lost, or if --timeout ends the wait.",
       {kCollection, ttl}},
      {"elect",
       "KEY [NAME] [COMMAND...]",
       "Waits to become the leader, or shows who leads. It works like `lock`, and KEY holds NAME, "
       "such as the leader's address.",
       {kCollection,
        ttl,
        {"listen", "", "",
         "Only shows the token and name of each leader, one a line, until Ctrl-C or --timeout."}}},
  };
}

}  // namespace rasputin::client
