// What helps people find their way: groups, other names, advice, examples, and values to complete.

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {
namespace {

std::vector<GroupRow> GroupRows() {
  return {
      {"Keys", {"kv"}},
      {"Transactions and changes", {"txn", "snapshot", "watch", "subscribe", "subscriber"}},
      {"Locks, elections and client leases", {"lock", "elect", "client-lease"}},
      {"Collections", {"collection"}},
      {"Logs", {"log"}},
      {"Objects", {"object"}},
      {"Time series", {"metrics"}},
      {"Backups, and keyspaces of etcd", {"backup", "verify-backup", "restore", "backups", "etcd"}},
      {"The cluster and its health", {"cluster", "doctor", "top", "console", "explain", "bench"}},
      {"Stores", {"store", "plan", "kubernetes"}},
      {"Ranges", {"range", "lease"}},
      {"Security", {"secret", "credential", "certs", "role", "user", "token", "whoami"}},
      {"This program", {"help", "version", "completion"}},
  };
}

// Most of these are etcdctl's. A name is listed only if it does what its users expect.
std::vector<AliasRow> AliasRows(const std::vector<CommandRow>& commands) {
  std::vector<AliasRow> aliases = {
      {"get", "kv get", "kv scan"},
      {"put", "kv set"},
      {"set", "kv set"},
      {"kv put", "kv set"},
      {"del", "kv del"},
      {"kv delete", "kv del"},
      {"kv rm", "kv del"},
      {"kv ls", "kv scan"},
      {"kv list", "kv scan"},
      {"kv watch", "watch"},
      {"lease grant", "client-lease grant"},
      {"lease keep-alive", "client-lease keep-alive"},
      {"lease revoke", "client-lease revoke"},
      {"lease timetolive", "client-lease get"},
      {"lease get", "client-lease get"},
      {"lease ls", "client-lease ls"},
      {"lease list", "client-lease ls"},
      {"status", "cluster status"},
      {"endpoint status", "cluster status"},
      {"endpoint health", "doctor"},
      {"alarm list", "doctor"},
      {"member list", "store ls"},
      {"user add", "user create"},
      {"user get", "user ls"},
      {"role add", "role create"},
      {"role get", "role ls"},
      {"subscriber rm", "subscriber remove"},
      {"subscriber delete", "subscriber remove"},
      {"object delete", "object rm"},
  };
  for (const CommandRow& command : commands) {
    if (!absl::EndsWith(command.name, " ls")) continue;
    aliases.push_back({absl::StrCat(absl::StripSuffix(command.name, "ls"), "list"), command.name});
  }
  return aliases;
}

std::vector<std::pair<std::string, std::string>> AdviceRows() {
  const std::string history = "old versions go by themselves; see `collection update --history`";
  const std::string grants = "use `rasputin role update` with --allow or --remove";
  const std::string roles = "use `rasputin user update` with --role or --remove";
  const std::string certs = "name a folder with ca.crt, tls.crt and tls.key with --certs-dir";
  return {
      {"--lost", "the cluster knows its lost ranges, so `restore BACKUP --lost` takes no file"},
      {"--senders-stopped", "leave it out, because `restore --lost` works in a closed collection"},
      {"--discard-unfinished", "restore a copy with --into, and use `rasputin collection swap`"},
      {"--with-leases", "leave it out, because a restored keyspace always gets its leases"},
      {"compact", history},
      {"compaction", history},
      {"defrag", "space is freed by itself; `rasputin status` shows the disks"},
      {"member add", "start the new node with --seed-peers, and it joins by itself"},
      {"member remove", "use `rasputin store decommission STORE`"},
      {"move-leader", "each range has a leader; use `rasputin store drain` or `lease transfer`"},
      {"check", "`rasputin bench` measures the cluster, and `rasputin doctor` checks it"},
      {"auth", "a secret switches rights on; begin with `rasputin secret create --help`"},
      {"user passwd", "users have tokens instead of passwords; use `rasputin token create`"},
      {"user grant-role", roles},
      {"user revoke-role", roles},
      {"role grant-permission", grants},
      {"role revoke-permission", grants},
      {"ls", "`rasputin kv ls` lists keys, and `rasputin collection ls` collections"},
      {"collection delete", "`rasputin collection drop` removes a collection with all its keys"},
      {"object cp", "use `rasputin object put NAME FILE...` or `rasputin object get NAME... FILE`"},
      {"object sync", "`object put` and `object get` with --recursive skip what is unchanged"},
      {"-w", "use --output json"},
      {"--write-out", "use --output json"},
      {"--cacert", certs},
      {"--cert", certs},
      {"--rev",
       "use --at to read an earlier version, and `subscribe --after-version` to follow one"},
      {"--count-only", "use `rasputin kv count`"},
      {"--order", "use `rasputin kv scan --reverse`"},
      {"--from-key", "use `rasputin kv scan START`"},
      {"--print-value-only", "`rasputin get KEY` shows only the value anyway"},
  };
}

std::vector<ValueRow> ValueRows() {
  using Source = ValueSource;
  return {
      {"log", "--collection", "log", Source::kCollections},
      {"object", "--collection", "object", Source::kCollections},
      {"metrics", "--collection", "timeseries", Source::kCollections},
      {"kv", "--collection", "kv", Source::kCollections},
      {"", "--collection", "", Source::kCollections},
      {"kv copy", "--to", "kv", Source::kCollections},
      {"collection create", "NAME", ""},
      {"collection", "NAME", "", Source::kCollections},
      {"etcd import", "NAME", ""},
      {"etcd", "NAME", "etcd", Source::kCollections},
      {"", "STORE", "", Source::kStores},
      {"store", "NEW", "", Source::kStores},
      {"range", "NEW", "", Source::kStores},
      {"range", "--trust-store", "", Source::kStores},
      {"", "RANGE", "", Source::kRanges},
      {"", "RIGHT", "", Source::kRanges},
      {"credential", "NAME", "", Source::kUsers},
      {"user create", "NAME", ""},
      {"user", "NAME", "", Source::kUsers},
      {"certs user", "NAME", "", Source::kUsers},
      {"", "USER", "", Source::kUsers},
      {"role create", "NAME", ""},
      {"role", "NAME", "", Source::kRoles},
      {"user", "--operations", ""},
      {"credential", "--operations", ""},
      {"user", "--role", "", Source::kRoles},
      {"user", "--remove", "", Source::kRoles},
      {"token", "ID", "", Source::kTokens},
      {"client-lease", "ID", "", Source::kLeases},
      {"", "--lease", "", Source::kLeases},
      {"metrics query", "--output", "table json openmetrics"},
      {"", "--output", "table json"},
      {"", "--format", "jsonl csv spreadsheet"},
      {"kv import", "--value", "json"},
      {"", "--type", "kv log object timeseries etcd"},
      {"", "--replicas", "1 3 5 7"},
      {"collection", "--durability", "quorum async"},
      {"", "--durability", "quorum"},
      {"", "--measure", "requests reads writes read-bytes written-bytes"},
      {"", "--distribution", "uniform zipfian hot tail"},
      {"", "--operations",
       "set get cas scan txn transfer increment ycsb-a ycsb-b ycsb-c ycsb-d ycsb-e ycsb-f"},
      {"range replicas", "CHANGE", "add remove replace"},
      {"plan", "CHANGE", "pause resume"},
      {"secret rotate", "STEP", "add switch finish"},
      {"certs rotate", "STEP", "add switch finish"},
  };
}

std::vector<std::string> DataExamples() {
  return {
      "kv get greeting",
      "kv get greeting --at -5min",
      "kv set greeting hello",
      "kv set sessions/7 --file session.json --ttl 90min",
      "kv cas greeting goodbye --expect hello",
      "kv cas owners/7 me --absent --lease 4817305529164802",
      "kv add visits/7 1 --ttl 1min",
      "kv add stock/pears -5",
      "kv del greeting",
      "kv del --prefix tmp/ --dry-run",
      "kv scan --prefix users/ --keys-only",
      "kv scan --prefix events/ --reverse --limit 10",
      "kv count --prefix users/",
      "kv copy order/17 --collection orders-before --to orders",
      "kv export --collection orders > orders.jsonl",
      "kv import people.csv --key-column id --value-column name",
      "txn --file transfer.txt",
      "snapshot --prefix accounts/ --hold 5min",
      "watch config --timeout 1min",
      "subscribe --prefix orders/ --after -5min",
      "subscribe --prefix orders/ --name mailer --output json >> orders.jsonl",
      "subscriber create mailer --prefix orders/",
      "subscriber remove mailer",
      "lock locks/report -- ./report.sh --monthly",
      "lock locks/report --timeout 5s -- printenv RASPUTIN_LOCK_TOKEN",
      "elect leaders/scheduler 10.0.0.7:80 -- ./scheduler",
      "elect leaders/scheduler --listen",
      "client-lease grant 60",
      "client-lease keep-alive 4817305529164802 --once",
      "collection create orders --quota-bytes 10GiB --history 1.5d",
      "collection create events --type log --partitions 8 --retention 2w",
      "collection update orders --replicas 5",
      "collection drop orders --yes",
      "collection swap orders orders-before --yes",
      "collection holds",
      "collection end-holds orders --yes",
      "log append clicks home --collection events --key user7",
      "log read clicks --collection events --group billing --follow",
      "log read clicks --collection events --from-time 2026-03-01",
      "log trim clicks --collection events --partition 0 --before 1000",
      "log set-position clicks 1000 --collection events --group billing --partition 0",
      "object put reports/march march.pdf --collection files",
      "object put reports/ march.pdf april.pdf --collection files",
      "object put backup/ photos --recursive --collection files",
      "object get backup/photos . --recursive --collection files",
      "object get reports/march --collection files --length 1MiB > beginning",
      "object ls reports/ --folders --collection files",
      "object rm backup/photos --recursive --dry-run --collection files",
      "metrics record latency 12.5 --label zone=a",
      "metrics query latency --by zone --quantile 0.5,0.99 --from yesterday --to now",
  };
}

std::vector<std::string> OperatorExamples() {
  return {
      "backup /backups/orders --collection orders --bytes-per-second 50MiB",
      "backup /backups/all --keep 7",
      "restore /backups/orders --into orders-again --dry-run",
      "etcd import kubernetes --from http://10.0.0.1:2379",
      "etcd import kubernetes --from http://10.0.0.1:2379,http://10.0.0.2:2379 --follow",
      "etcd import kubernetes snapshot.db",
      "etcd export kubernetes snapshot.db",
      "cluster init --endpoints node1:8880",
      "cluster upgrade --hold",
      "top --heatmap --span 6h",
      "explain users/7 --collection orders",
      "bench --operations set,get --outstanding 64 --value-size 1KiB",
      "store drain 3 --wait",
      "store decommission 3 --wait",
      "store replace 3 4",
      "plan pause",
      "range split users/m --collection orders",
      "range replicas 7 replace 3 4",
      "range verify --collection orders",
      "lease transfer 7 2",
      "secret create secret",
      "secret rotate add --secret-file secret",
      "secret ca --secret-file secret > ca.crt",
      "credential create web --allow read,write:orders --out web",
      "certs create --nodes node1,node2,node3",
      "certs user web --days 30",
      "certs rotate add",
      "role create shop --allow read,write:orders",
      "role update shop --allow read:prices",
      "user create web --role shop",
      "user update web --remove shop",
      "user limit migration --operations 500 --bytes 10MiB",
      "token create web --out web.token",
      "help kv scan",
  };
}

}  // namespace

void AddGuide(CommandTable* table) {
  table->groups = GroupRows();
  table->aliases = AliasRows(table->commands);
  table->advice = AdviceRows();
  table->values = ValueRows();
  table->first_steps = {"status --endpoints node1:8880", "put greeting hello", "get greeting",
                        "kv ls --prefix greet", "help kv scan"};
  table->examples = DataExamples();
  for (const std::string& example : OperatorExamples()) table->examples.push_back(example);
}

}  // namespace rasputin::client
