// See flag_table.h.

#include "server/os/flags/flag_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/civil_time.h"
#include "api/route/host_port.h"
#include "server/os/flags/text.h"
#include "server/os/flags/values.h"

namespace rasputin::server {
namespace {

constexpr size_t kLocalityBytesMax = 4096;

Flag Path(const char* name, const char* value, std::string Flags::*field, const char* sentence) {
  return {name,
          value,
          sentence,
          [field](const Flags& flags) { return flags.*field; },
          [field](const std::string& text, Flags* flags) -> std::string {
            if (text.empty()) return "must not be empty";
            flags->*field = text;
            return "";
          },
          /*is_path=*/true};
}

Flag Host(const char* name, std::string Flags::*field, const char* sentence) {
  return {name, "HOST", sentence, [field](const Flags& flags) { return flags.*field; },
          [field](const std::string& text, Flags* flags) -> std::string {
            const std::string host = api::WithoutBrackets(text);
            const std::string wrong = WrongInHost(host);
            if (wrong.empty()) flags->*field = host;
            return wrong;
          }};
}

Flag PortFlag(const char* name, int Flags::*field, const char* sentence) {
  return {name, "PORT", sentence,
          [field](const Flags& flags) { return absl::StrCat(flags.*field); },
          [field](const std::string& text, Flags* flags) -> std::string {
            int port = 0;
            if (!absl::SimpleAtoi(text, &port) || port < 1 || port > 65535) {
              return "must be a port from 1 to 65535";
            }
            flags->*field = port;
            return "";
          }};
}

Unit UnitOf(absl::string_view placeholder) {
  return placeholder == "BYTES"                           ? Unit::kBytes
         : placeholder == "US"                            ? Unit::kMicroseconds
         : placeholder == "MS"                            ? Unit::kMilliseconds
         : placeholder == "S" || placeholder == "SECONDS" ? Unit::kSeconds
         : placeholder == "MILLICORES"                    ? Unit::kMillicores
                                                          : Unit::kCount;
}

Flag Number(const char* name, const char* unit, uint64_t Flags::*field, uint64_t min, uint64_t max,
            const char* sentence) {
  return {
      name,
      unit,
      sentence,
      [field](const Flags& flags) { return absl::StrCat(flags.*field); },
      [field, min, max, kind = UnitOf(unit)](const std::string& text, Flags* flags) -> std::string {
        const ParsedNumber number = ParseNumber(text, kind);
        if (!number.value.has_value() || *number.value < min || *number.value > max) {
          return absl::StrCat("must be a number from ", min, " to ", max,
                              number.hint.empty() ? "" : absl::StrCat(" (", number.hint, ")"));
        }
        flags->*field = *number.value;
        return "";
      },
      /*is_path=*/false,
      field};
}

Flag Switch(const char* name, bool Flags::*field, const char* sentence) {
  return {name,
          "",
          sentence,
          [](const Flags&) { return std::string(); },
          [field](const std::string& text, Flags* flags) -> std::string {
            const std::optional<bool> on = text.empty() ? true : ParseSwitch(text);
            if (!on.has_value()) return "must be true or false";
            flags->*field = *on;
            return "";
          },
          /*is_path=*/false,
          /*number=*/nullptr,
          field};
}

bool IsHostPort(absl::string_view text) {
  const std::optional<api::HostPort> parts = api::SplitHostPort(text);
  return parts.has_value() && WrongInHost(parts->host).empty();
}

Flag SkipEntries() {
  return {"skip-entries", "RANGE:INDEX,...",
          "Skips log entries that halted replicas could not apply. Their commands are lost; follow "
          "docs/operate/integrity.md.",
          [](const Flags& flags) {
            return absl::StrJoin(flags.skip_entries, ",", absl::PairFormatter(":"));
          },
          [](const std::string& text, Flags* flags) -> std::string {
            flags->skip_entries.clear();
            for (const absl::string_view one : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
              const std::pair<std::string, std::string> parts =
                  absl::StrSplit(one, absl::MaxSplits(':', 1));
              auto& [range, index] = flags->skip_entries.emplace_back();
              if (!absl::SimpleAtoi(parts.first, &range) || !absl::SimpleAtoi(parts.second, &index))
                return "must be a range and an index like 7:1204, as `rasputin doctor` names them";
            }
            return "";
          }};
}

Flag SeedPeers() {
  return {"seed-peers", "HOST:PORT,...",
          "Peer addresses of the first nodes. Give each of them the same list. A node that is not "
          "on the list joins their cluster. A node that already has a store does not need this "
          "flag.",
          [](const Flags& flags) { return absl::StrJoin(flags.seed_peers, ","); },
          [](const std::string& text, Flags* flags) -> std::string {
            flags->seed_peers.clear();
            for (absl::string_view part :
                 absl::StrSplit(text, absl::ByAnyChar(",; \t\r\n"), absl::SkipWhitespace())) {
              part = Unquoted(TrimBlanks(part));
              if (!IsHostPort(part)) {
                return "must be a list like node1:7770,node2:7770,node3:7770";
              }
              flags->seed_peers.emplace_back(part);
            }
            return "";
          }};
}

Flag StoreDirs() {
  return {"store-dirs", "DIR,...",
          "Directories of the second and further stores, usually on other disks. A store without "
          "one lies in the folder store-NUMBER of --storage-dir.",
          [](const Flags& flags) { return absl::StrJoin(flags.store_dirs, ","); },
          [](const std::string& text, Flags* flags) -> std::string {
            flags->store_dirs.clear();
            for (const absl::string_view part :
                 absl::StrSplit(text, absl::ByAnyChar(",;\n"), absl::SkipWhitespace())) {
              // The quotes around the whole value are gone, which may have been those of two paths.
              const absl::string_view text = Unquoted(TrimBlanks(part));
              const size_t first = text.find_first_not_of("\"'");
              if (first == absl::string_view::npos) return "must not name an empty path";
              if (text[first] == '~') return "must name the home directory in full, without ~";
              flags->store_dirs.emplace_back(
                  text.substr(first, text.find_last_not_of("\"'") + 1 - first));
            }
            if (flags->store_dirs.size() < kStoresMax) return "";
            return absl::StrCat("must name at most ", kStoresMax - 1, " directories");
          }};
}

// "zone=a,rack=b"; also with semicolons, if each part is a label then.
std::vector<absl::string_view> LabelsOf(absl::string_view text) {
  std::vector<absl::string_view> parts =
      absl::StrSplit(text, absl::ByAnyChar(",;"), absl::SkipWhitespace());
  const bool all = std::all_of(parts.begin(), parts.end(),
                               [](absl::string_view part) { return absl::StrContains(part, "="); });
  if (!all) parts = absl::StrSplit(text, ',', absl::SkipWhitespace());
  return parts;
}

// Labels are stored by every node, and a string that is not UTF-8 would never be read again.
Flag Locality() {
  return {"locality", "LABEL=VALUE,...",
          "Failure domains of this node, for example zone=a,rack=b. A label with an empty value is "
          "left out.",
          [](const Flags& flags) {
            return absl::StrJoin(flags.locality, ",", absl::PairFormatter("="));
          },
          [](const std::string& text, Flags* flags) -> std::string {
            flags->locality.clear();
            if (!IsUtf8(text)) return "must be text in UTF-8";
            if (text.size() > kLocalityBytesMax) {
              return absl::StrCat("must have at most ", kLocalityBytesMax, " bytes");
            }
            for (const absl::string_view part : LabelsOf(text)) {
              const std::pair<absl::string_view, absl::string_view> label =
                  absl::StrSplit(part, absl::MaxSplits('=', 1));
              const absl::string_view name = TrimBlanks(label.first);
              const absl::string_view value = Unquoted(TrimBlanks(label.second));
              if (name.empty() || !absl::StrContains(part, '='))
                return "must be like zone=a,rack=b";
              // Kubernetes leaves this text if an overlay has dropped the variable.
              if (!value.empty() && value != "$(MACHINE)") flags->locality.emplace(name, value);
            }
            return "";
          }};
}

Flag LeaseDuration() {
  Flag flag = Number("lease-duration-ms", "MS", &Flags::lease_duration_ms, 100, 60000,
                     "Longest lease of a leader. If it is given, nodes always wait so long before "
                     "they replace a leader. It must be the same on all nodes, because nodes that "
                     "differ grant each other no leases.");
  flag.set = [set = flag.set](const std::string& text, Flags* flags) {
    flags->is_lease_duration_given = true;
    return set(text, flags);
  };
  return flag;
}

Flag ClockRateError() {
  return {"clock-rate-error-max", "RATIO",
          "How much too fast or too slow a clock may run while leases stay safe: 0.01 means 1%. It "
          "must be the same on all nodes.",
          [](const Flags& flags) { return absl::StrCat(flags.clock_rate_error_max); },
          [](const std::string& text, Flags* flags) -> std::string {
            double ratio = 0;
            // With a comma, as many write it: a ratio has nothing else to part.
            const std::string plain = absl::StrReplaceAll(text, {{",", "."}});
            if (!absl::SimpleAtod(plain, &ratio) || !(ratio >= 0 && ratio <= 0.2)) {
              return "must be a ratio from 0 to 0.2";
            }
            flags->clock_rate_error_max = ratio;
            return "";
          }};
}

Flag EtcdPorts() {
  return {"etcd-ports", "FIRST[-LAST]",
          "Ports for etcd's API, on the host of --cli-port (default: none). Each collection of the "
          "type etcd has a slot number, and is served at the port FIRST plus that number.",
          [](const Flags&) { return std::string(); },
          [](const std::string& text, Flags* flags) -> std::string {
            const std::vector<absl::string_view> ends = absl::StrSplit(text, '-');
            int& first = flags->etcd_port_first;
            int& last = flags->etcd_port_last;
            const bool read = ends.size() <= 2 && absl::SimpleAtoi(ends.front(), &first) &&
                              absl::SimpleAtoi(ends.back(), &last);
            if (read && first >= 1 && first <= last && last <= 65535) return "";
            return "must be a port from 1 to 65535, or ascending ones like 2379-2399";
          }};
}

bool IsKeyspaceName(absl::string_view text) {
  const auto plain = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  return !text.empty() && text.size() <= 128 && std::all_of(text.begin(), text.end(), plain);
}

// Takes KEYSPACE=FOLDER or KEYSPACE:KIND=FILE, and returns false for anything else.
bool AddKeyspaceTlsPath(absl::string_view item, Flags* flags) {
  constexpr std::pair<absl::string_view, std::string KeyspaceTlsPaths::*> kKinds[] = {
      {"", &KeyspaceTlsPaths::folder},
      {":cert", &KeyspaceTlsPaths::certificate},
      {":key", &KeyspaceTlsPaths::key},
      {":ca", &KeyspaceTlsPaths::authorities},
      {":crl", &KeyspaceTlsPaths::revocations}};
  const std::pair<absl::string_view, absl::string_view> sides =
      absl::StrSplit(item, absl::MaxSplits('=', 1));
  const absl::string_view left = TrimBlanks(sides.first);
  const absl::string_view name = left.substr(0, left.find(':'));
  const absl::string_view path = Unquoted(TrimBlanks(sides.second));
  if (!IsKeyspaceName(name) || path.empty() || !IsUtf8(path)) return false;
  for (const auto& [kind, field] : kKinds) {
    if (kind != left.substr(name.size())) continue;
    flags->etcd_tls[std::string(name)].*field = std::string(path);
    return true;
  }
  return false;
}

// A repeat adds to the list. If it replaced the list, a port would lose its TLS unnoticed.
Flag EtcdTls() {
  return {"etcd-tls", "KEYSPACE=DIR,...",
          "Gives the port of a keyspace its own TLS. DIR has server.crt and server.key, or tls.crt "
          "and tls.key. Each client needs a certificate from its ca.crt that ca.crl does not "
          "revoke. KEYSPACE:cert=FILE names one file instead, as do :key, :ca and :crl. With "
          "KEYSPACE:ca=none, the port asks for no certificate.",
          [](const Flags&) { return std::string(); },
          [](const std::string& text, Flags* flags) -> std::string {
            for (const absl::string_view item : absl::StrSplit(text, ',')) {
              if (AddKeyspaceTlsPath(item, flags)) continue;
              return "must be like k8s=/etc/kubernetes/pki/etcd, or like "
                     "k8s:cert=FILE,k8s:key=FILE,k8s:ca=FILE,k8s:crl=FILE";
            }
            return "";
          }};
}

Flag EtcdKeyspace() {
  return {
      "etcd-keyspace", "NAME",
      "Creates this collection of the type etcd in the first slot, unless it exists. It makes 2379 "
      "the default of --etcd-ports.",
      [](const Flags& flags) { return flags.etcd_keyspace; },
      [](const std::string& text, Flags* flags) -> std::string {
        if (!IsKeyspaceName(text)) return "must be 1 to 128 letters, digits, '-', '_' or '.'";
        flags->etcd_keyspace = text;
        return "";
      }};
}

std::vector<Flag> AddressFlags() {
  return {
      PortFlag("peer-port", &Flags::peer_port, "Port for other nodes."),
      PortFlag("cli-port", &Flags::cli_port, "Port for clients (gRPC)."),
      PortFlag("http-port", &Flags::http_port,
               "Port for /metrics, /healthz, /readyz and the status page."),
      EtcdPorts(),
      EtcdKeyspace(),
      SeedPeers(),
      Number("first-replicas", "COUNT", &Flags::first_replicas, 1, 9,
             "Number of replicas that `cluster init` gives the first ranges. If the seeds "
             "disagree, the value of the seed whose address sorts first is used."),
      Host("advertise-host", &Flags::advertise_host,
           "Name or address at which others reach this node (default: the host name)."),
      Host("listen-host", &Flags::listen_host,
           "Address to listen on; 0.0.0.0 means all. By default the node listens on the loopback "
           "and where it advertises, or on all addresses if that is none of this machine's."),
      Host("http-host", &Flags::http_host,
           "Address on which the HTTP port listens (default: that of --listen-host)."),
      Locality(),
  };
}

// Makes a flag that takes one of some words, in any letter case.
template <typename Value>
Flag Choice(const char* name, Value Flags::*field,
            const std::vector<std::pair<std::string, Value>>& choices, const char* sentence) {
  std::vector<std::string> words;
  for (const auto& choice : choices) words.push_back(choice.first);
  return {name, absl::StrJoin(words, "|"), sentence, [](const Flags&) { return std::string(); },
          [field, choices, words](const std::string& text, Flags* flags) -> std::string {
            for (const auto& [word, value] : choices) {
              if (word != absl::AsciiStrToLower(text)) continue;
              flags->*field = value;
              return "";
            }
            return absl::StrCat("must be ", absl::StrJoin(words, " or "));
          }};
}

Flag TlsHosts() {
  return {"tls-hosts", "HOST,...",
          "Further names and addresses by which clients call a node with --secret-file, such as an "
          "address that is forwarded to it.",
          [](const Flags& flags) { return absl::StrJoin(flags.tls_hosts, ","); },
          [](const std::string& text, Flags* flags) -> std::string {
            flags->tls_hosts.clear();
            for (const absl::string_view one : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
              const std::string& host = flags->tls_hosts.emplace_back(
                  api::WithoutBrackets(std::string(absl::StripAsciiWhitespace(one))));
              if (!WrongInHost(host).empty()) return "must be names or addresses without ports";
            }
            return "";
          }};
}

std::vector<Flag> SecurityFlags() {
  return {
      Path("secret-file", "FILE", &Flags::secret_file,
           "File with the secret that all nodes share. It switches on encryption, authentication "
           "and permissions, and is read every ten seconds. `rasputin secret create` makes one, "
           "and so "
           "does a new --single-node. It is not used with --certs-dir or --tls=off."),
      TlsHosts(),
      Switch("accept-new-secret", &Flags::accept_new_secret,
             "Lets a secured store start with a secret that it has never had."),
      Path("certs-dir", "DIR", &Flags::certs_dir,
           "Folder with ca.crt, tls.crt and tls.key, as `rasputin certs create` makes it. It "
           "takes the place of --secret-file, and is read every ten seconds."),
      Choice("tls", &Flags::tls,
             {{"required", TlsMode::kRequired},
              {"optional", TlsMode::kOptional},
              {"off", TlsMode::kOff}},
             "With required, the gRPC ports take only TLS (default with a secret or certificates). "
             "With optional they also take plaintext from anybody, for a move to or from TLS. With "
             "off, whoever reaches a port can read and change all data."),
      Path("console-secret-file", "FILE", &Flags::console_secret_file,
           "File with 32 to 128 hexadecimal digits. The console of a node without TLS shows keys, "
           "names and values only at an address that ends in /#secret=DIGITS. With --dev, the node "
           "makes such a secret and prints the address."),
      EtcdTls(),
      Choice("client-auth", &Flags::client_certificate_required,
             {{"any", false}, {"certificate", true}},
             "With any, a client shows a certificate or a token (default). With certificate, "
             "nobody connects without a certificate."),
      Number("rights-age-max-seconds", "SECONDS", &Flags::permissions_age_max_seconds, 0,
             86400 * 365,
             "If a node cannot refresh its copy of the permissions for this long, it admits only "
             "root. "
             "With 0, it refuses only stale reads, after a minute."),
  };
}

std::vector<Flag> MessageFlags() {
  return {
      Path("logfile", "FILE", &Flags::logfile,
           "Where messages go (default: standard error); opened again on SIGHUP."),
      Choice("log-format", &Flags::log_as_json, {{"text", false}, {"json", true}},
             "With text, a message is a line for people (default). With json, it is a line of "
             "JSON with time, level, event and message."),
      Switch("verbose", &Flags::verbose,
             "Also logs the steps of the protocol for each range, with terms and indexes."),
  };
}

std::vector<Flag> SizeFlags() {
  return {
      Number("memory-bytes", "BYTES", &Flags::memory_bytes, 0, uint64_t{1} << 44,
             "Memory from which the default sizes of caches and buffers are computed. With 0, it "
             "is the machine's memory or the limit of the control group, whichever is less."),
      Number("memory-percent", "COUNT", &Flags::memory_percent, 1, 100,
             "Percentage of --memory-bytes that this node plans with. Lower it if the node shares "
             "the machine with other programs."),
      Number("log-segment-bytes", "BYTES", &Flags::log_segment_bytes, 1 << 20, 1 << 30,
             "Size of a segment file of the shared log."),
      Number("log-reserve-bytes", "BYTES", &Flags::log_reserve_bytes, 0, uint64_t{1} << 40,
             "Disk space that is reserved for the log. On a full disk the node refuses writes, and "
             "uses this space to go on recording votes and leases."),
      Number("log-cache-bytes", "BYTES", &Flags::log_cache_bytes, 1 << 20, uint64_t{1} << 40,
             "Recent log entries kept in memory."),
      Number("change-ring-bytes", "BYTES", &Flags::change_ring_bytes, 1 << 16, uint64_t{1} << 40,
             "Recent changes kept in memory for subscribers."),
      Number("log-live-bytes-max", "BYTES", &Flags::log_live_bytes_max, 64 << 20, uint64_t{1} << 42,
             "When the log grows beyond this size, the node flushes its state to disk, so that it "
             "can delete old log entries."),
      Number("flush-bytes", "BYTES", &Flags::flush_bytes, 1 << 20, uint64_t{1} << 36,
             "The node flushes its state to disk after this many bytes of changes. Overwriting a "
             "key counts less than adding one. If the flag is left at its default, the threshold "
             "is 32 MiB or two thirds of a memtable, whichever is more."),
      Number("memtable-bytes", "BYTES", &Flags::memtable_bytes, 0, uint64_t{1} << 32,
             "Size of each of the two memtables, which hold recent writes in memory. With 0, it is "
             "the node's memory divided by 24, from 8 to 256 MiB."),
      Number("compaction-threads", "COUNT", &Flags::compaction_threads, 0, 256,
             "Most compactions that run at once. With 0, it is half of the usable cores, and at "
             "least 2."),
      Number("bulk-free-bytes-min", "BYTES", &Flags::bulk_free_bytes_min, 0, uint64_t{1} << 60,
             "Large writes of logs and objects are refused when less disk space than this is free. "
             "The default is capped at a tenth of the disk."),
      Number("bulk-reserve-bytes", "BYTES", &Flags::bulk_reserve_bytes, 0, uint64_t{1} << 36,
             "The node reserves at most this much space, so that data can be deleted on a full "
             "disk."),
      Number("async-window-ms", "MS", &Flags::async_window_ms, 1, 60'000,
             "A range gives no leader-only acknowledgements while such a write has waited this "
             "long for a quorum."),
      Number("async-window-bytes", "BYTES", &Flags::async_window_bytes, 0, uint64_t{1} << 32,
             "Most bytes of asynchronous writes that this store has answered before a quorum has "
             "them. With 0, every write waits for its quorum."),
      Number(
          "scrub-bytes-per-second", "BYTES", &Flags::scrub_bytes_per_second, 0, uint64_t{1} << 36,
          "How fast tables and blob files are read to find damage early. 0 disables this check."),
      Number("compare-interval-seconds", "S", &Flags::compare_interval_seconds, 0, 86400 * 365ull,
             "How often the replicas of each range that this node leads are compared. With 0, they "
             "are compared only on command."),
      Number("compare-bytes-per-second", "BYTES", &Flags::compare_bytes_per_second, 1024,
             uint64_t{1} << 36,
             "How fast the ranges that this node leads are compared in the background."),
      SkipEntries(),
      Number("block-cache-bytes", "BYTES", &Flags::block_cache_bytes, 1 << 20, uint64_t{1} << 42,
             "Memory for cached blocks and rows of the state engine."),
      Number("table-bytes", "BYTES", &Flags::table_bytes, 1 << 20, uint64_t{1} << 30,
             "Size of one table file of the storage engine. Smaller tables are rewritten sooner "
             "and more often."),
      Number("message-bytes-max", "BYTES", &Flags::message_bytes_max, 1 << 20, 256 << 20,
             "Largest message that a port takes. That of a keyspace follows the keyspace's option "
             "instead."),
      Number("client-memory-bytes", "BYTES", &Flags::client_memory_bytes, 16 << 20,
             uint64_t{1} << 42, "Memory that client connections may take."),
      Number("peer-memory-bytes", "BYTES", &Flags::peer_memory_bytes, 16 << 20, uint64_t{1} << 42,
             "Memory that peer connections may take."),
  };
}

// What ranges do for themselves.
std::vector<Flag> RangeFlags() {
  return {
      Switch("autopilot", &Flags::autopilot,
             "Splits ranges that are too large or too busy, and merges those that are too small "
             "(default: true). The log, `rasputin explain` and `rasputin top` show the decisions."),
      Number("autopilot-splits-max", "COUNT", &Flags::autopilot_splits_max, 0, 1000,
             "Most automatic splits that run at once on this store. 0 disables them."),
      Number("autopilot-merges-max", "COUNT", &Flags::autopilot_merges_max, 0, 1000,
             "Most automatic merges that run at once on this store. 0 disables them."),
      Number("merge-age-seconds", "SECONDS", &Flags::merge_age_seconds, 0, 1000000,
             "How long a range waits after a split before it merges with its right neighbour. With "
             "0, it waits 60 seconds if the split was to relieve a busy store, and otherwise 600."),
  };
}

std::vector<Flag> SeriesFlags() {
  return {
      Number("metric-series-max", "COUNT", &Flags::metric_series_max, 1, 1 << 30,
             "Most series of one metric. Only series that got a value in the last day count."),
      Number("split-series", "COUNT", &Flags::split_series, 10, 1 << 30,
             "A range splits when it contains more time series than this."),
  };
}

std::vector<Flag> SplitFlags() {
  constexpr uint64_t kMost = uint64_t{1} << 42;
  return {
      Number("split-size-bytes", "BYTES", &Flags::split_size_bytes, 1 << 10, kMost,
             "A range of keys splits when it grows beyond this size times its collection's ranges "
             "per store, and takes no more data at twice that. Ranges of logs, objects and time "
             "series split at four times this size. A collection can set a fixed threshold "
             "instead, and also those for requests, processor time, and bytes read and written."),
      Number(
          "split-size-max-bytes", "BYTES", &Flags::split_size_max_bytes, 0, kMost,
          "The threshold of --split-size-bytes grows up to this size. With 0, it does not grow."),
      Number("split-requests-per-second", "COUNT", &Flags::split_requests_per_second, 0, kMost,
             "A range splits when it serves more reads and writes a second than this. 0 disables "
             "the threshold."),
      Number("split-cpu-millicores", "MILLICORES", &Flags::split_cpu_millicores, 0, 1 << 20,
             "A range splits when it uses more processor time than this, in thousandths of a core. "
             "With 0, it splits when its node's processors are nearly busy and another node has "
             "room."),
      Number("split-read-bytes-per-second", "BYTES", &Flags::split_read_bytes_per_second, 0, kMost,
             "A range splits when more bytes a second than this are read from it. 0 disables "
             "the threshold."),
      Number("split-written-bytes-per-second", "BYTES", &Flags::split_written_bytes_per_second, 0,
             kMost,
             "A range splits when more bytes a second than this are written to it. 0 disables "
             "the threshold."),
      Number("split-small-size-bytes", "BYTES", &Flags::split_small_size_bytes, 0, kMost,
             "Makes ranges split earlier while there are few. The threshold is this size times the "
             "number of ranges on the store, up to --split-size-bytes. 0 disables that."),
      Number("split-sustained-seconds", "SECONDS", &Flags::split_sustained_seconds, 2, 10,
             "How long a load must last before its range splits. Half of this time is enough if "
             "the split relieves a busy store."),
      Number("split-pause-seconds", "SECONDS", &Flags::split_pause_seconds, 0, 86400,
             "Least time between two attempts to split a range."),
  };
}

std::vector<Flag> PlacementFlags() {
  return {
      Switch("history-yields", &Flags::history_yields,
             "Lets a range discard its old values when most of its replicas have no disk space, so "
             "that deletions can go on (default: true). With false, deletions stop when the "
             "reserved space is used up."),
      Switch("step-aside", &Flags::step_aside,
             "While this node's store is much slower than its peers or cannot write, it hands its "
             "leaderships over and is not ready (default: true)."),
      Switch("placement", &Flags::placement,
             "While this node's store leads the meta range, it moves replicas and leaderships to "
             "where they belong (default: true). To stop that for a while in the whole cluster: "
             "`rasputin plan pause`."),
      Number("store-dead-after-seconds", "S", &Flags::store_dead_after_seconds, 1, 86400 * 7,
             "A store that was silent for so long is given up: its replicas are made anew on other "
             "stores."),
      Number("finish-upgrade-after-seconds", "S", &Flags::finish_upgrade_after_seconds, 0,
             86400 * 365,
             "When all nodes have run a newer program for so long, the upgrade finishes, and the "
             "older program cannot run again. With 0 at any node, only `rasputin cluster upgrade "
             "--finish` does that."),
      Number("moves-max", "COUNT", &Flags::moves_max, 1, 1000,
             "Replicas that are moved at once in the whole cluster."),
      Number("moves-per-store-max", "COUNT", &Flags::moves_per_store_max, 1, 100,
             "Replicas that are moved at once to a store, and from a store."),
      Number("copy-bytes-per-second-max", "BYTES", &Flags::copy_bytes_per_second_max, 64 << 10,
             uint64_t{1} << 36,
             "Highest rate at which this store sends full copies of ranges. The rate starts at 32 "
             "MiB a second, and grows toward this limit while writes do not suffer."),
      Number("transfers-max", "COUNT", &Flags::transfers_max, 1, 1000,
             "Leaderships that are handed over at once in the whole cluster."),
  };
}

std::vector<Flag> ObjectFlags() {
  return {
      Number("object-upload-seconds", "S", &Flags::object_upload_seconds, 1, 3600,
             "An upload is given up when its client has been away for so long."),
      Number("object-piece-bytes", "BYTES", &Flags::object_piece_bytes, 64 << 10, 1 << 20,
             "Size of the chunks into which new uploads are cut. A smaller size lets large uploads "
             "and appends delay the writes of keys less, but slows them down."),
      Number("object-memory-bytes", "BYTES", &Flags::object_memory_bytes, 32 << 20,
             uint64_t{1} << 40,
             "Memory that all uploads and downloads of objects may take together."),
  };
}

Flag ConfirmDate() {
  return {"confirm-date", "YYYY-MM-DD",
          "Today's date. If the clock shows it at the start, the node believes the clock however "
          "far it has jumped. On other days the flag does nothing.",
          [](const Flags& flags) { return flags.confirm_date; },
          [](const std::string& text, Flags* flags) -> std::string {
            absl::CivilDay day;
            if (!absl::ParseCivilTime(text, &day) || day.year() < 1970 || day.year() > 9999)
              return "must be a date like 2031-07-24";
            flags->confirm_date = text;
            return "";
          }};
}

std::vector<Flag> HistoryFlags() {
  return {
      Number("subscription-hold-seconds", "S", &Flags::subscription_hold_seconds, 1, 86400,
             "A subscriber may be disconnected for this long and still resume. A subscription or "
             "a scan may pause for as long. If the disks have room, a scan may pause for longer."),
      Number("group-stall-seconds", "S", &Flags::group_stall_seconds, 1, 604800,
             "`rasputin doctor` reports a member of a consumer group that has unread records and "
             "moves no position for this long."),
      Number("history-age-max-seconds", "S", &Flags::history_age_max_seconds, 1, 86400 * 365,
             "No snapshot or subscription keeps history that is older than this, so that none can "
             "fill the disk. A full backup must fit into this time."),
      Number(
          "clock-distance-max-us", "US", &Flags::clock_distance_max_us, 0, 500000,
          "Largest difference between clocks at which real-time order is still kept. A collection "
          "with that order delays each answer until its version is this old."),
      Number(
          "downtime-max-seconds", "S", &Flags::downtime_max_seconds, 600, 86400 * 36500ull,
          "If its clock says that a node was off for longer than this, the node doubts the clock. "
          "It suspends expiry and retention until most nodes or --confirm-date confirm the time."),
      ConfirmDate(),
      Switch("rewind-versions", &Flags::rewind_versions,
             "Repairs ranges whose versions lie in the future because a clock was wrong. It needs "
             "--confirm-date; follow docs/operate/disasters.md."),
  };
}

std::vector<Flag> SingleNodeFlags() {
  return {
      Switch("single-node", &Flags::single_node,
             "Makes a durable cluster of this node alone if --storage-dir contains no "
             "store yet. It serves on the loopback unless --listen-host or "
             "--advertise-host is given. Nodes that name it in --seed-peers join it."),
      Switch("dev", &Flags::dev,
             "Runs a cluster of one node on the loopback, ready for use. Its data is in a "
             "temporary directory unless --storage-dir is given."),
      Switch("free-ports", &Flags::free_ports,
             "Makes a node with --dev fit for tests: it takes free ports instead of the default "
             "ones, plans with little memory and disk, and prints only the line "
             "RASPUTIN_ENDPOINTS=HOST:PORT on standard output."),
      Switch("end-with-stdin", &Flags::end_with_stdin,
             "Stops the node when its standard input ends. With a pipe there, it does not outlive "
             "the program that started it."),
  };
}

std::vector<Flag> QueueFlags() {
  constexpr uint64_t kRequestsMax = 1 << 24;
  constexpr uint64_t kBytesMax = uint64_t{1} << 40;
  return {
      Number("range-requests-max", "COUNT", &Flags::range_requests_max, 1, kRequestsMax,
             "Most requests that may wait or run in one range that this node leads. More are "
             "refused."),
      Number("range-request-bytes-max", "BYTES", &Flags::range_request_bytes_max, 1, kBytesMax,
             "Like --range-requests-max, but limits the total size of the requests."),
      Number("collection-requests-max", "COUNT", &Flags::collection_requests_max, 1, kRequestsMax,
             "Most requests that may wait or run in this node's ranges of one collection. Beyond "
             "that, the range with the most requests refuses new ones."),
      Number("collection-request-bytes-max", "BYTES", &Flags::collection_request_bytes_max, 1,
             kBytesMax,
             "Like --collection-requests-max, but limits the total size of the requests."),
      Number("node-requests-max", "COUNT", &Flags::node_requests_max, 1, kRequestsMax,
             "Most requests that may wait or run in all ranges that this node leads. Beyond that, "
             "the collection with the most requests refuses new ones."),
      Number("node-request-bytes-max", "BYTES", &Flags::node_request_bytes_max, 1, kBytesMax,
             "Like --node-requests-max, but limits the total size of the requests."),
      Number(
          "queue-wait-ms-max", "MS", &Flags::queue_wait_ms_max, 10, 600000,
          "A request is refused if it would have to wait longer than this in its range's queue."),
      Number("calls-max", "COUNT", &Flags::calls_max, 1, kRequestsMax,
             "Most client calls that may be under way at this node, over all ranges. More are "
             "refused, but those of etcd's API wait."),
      Number("call-bytes-max", "BYTES", &Flags::call_bytes_max, 1, kBytesMax,
             "Like --calls-max, but limits the total size of the requests."),
  };
}

}  // namespace

std::vector<Flag> AllFlags() {
  std::vector<Flag> flags = AddressFlags();
  flags.push_back(Path("storage-dir", "DIR", &Flags::storage_dir,
                       "Where log and state are kept; made if it is missing."));
  flags.push_back(Number("stores", "COUNT", &Flags::stores, 0, kStoresMax,
                         "Number of this node's stores, each of which writes on a core of its "
                         "own; see docs/operate/stores.md. With 0, it is one more than "
                         "--store-dirs names."));
  flags.push_back(StoreDirs());
  for (Flag& flag : MessageFlags()) flags.push_back(std::move(flag));
  flags.push_back({"config", "FILE",
                   "Reads flags from a file of lines 'name = value'; # begins a comment, and "
                   "the command line wins.",
                   [](const Flags&) { return std::string(); }, nullptr, /*is_path=*/true});
  flags.push_back(
      Switch("join-as-new-store", &Flags::join_as_new_store,
             "Lets a seed that has lost its directory for good join its cluster again, as a new "
             "store. It has no effect once there is a store in --storage-dir."));
  flags.push_back(Switch("replace-lost-store", &Flags::replace_lost_store,
                         "Implies --join-as-new-store. The new store then replaces all earlier "
                         "stores that had the same address. Keep the flag until they are "
                         "replaced."));
  flags.push_back(Path("init-permit", "FILE", &Flags::init_permit,
                       "If this file exists, the first seed creates the cluster by itself and "
                       "deletes the file. If it is missing, that seed refuses `cluster init`."));
  flags.push_back(Switch("quarantine-rejoin", &Flags::quarantine_rejoin,
                         "Sets a damaged store aside and joins the cluster as a new store that "
                         "replaces it (default: true; if false, the node waits for an operator)."));
  for (Flag& flag : SingleNodeFlags()) flags.push_back(std::move(flag));
  flags.push_back(LeaseDuration());
  flags.push_back(ClockRateError());
  for (Flag& flag : SecurityFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : SizeFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : RangeFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : SplitFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : PlacementFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : QueueFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : HistoryFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : ObjectFlags()) flags.push_back(std::move(flag));
  for (Flag& flag : SeriesFlags()) flags.push_back(std::move(flag));
  flags.push_back(
      Number("connections-max", "COUNT", &Flags::connections_max, 16, 1 << 20,
             "Most client connections that may be open at once. One address may have half of them. "
             "The node allows fewer if its hard limit of descriptors (ulimit -Hn) is too low."));
  flags.push_back(
      Number("connection-streams-max", "COUNT", &Flags::connection_streams_max, 1, 65536,
             "Calls in flight on one connection of a client; more wait. At the port of a "
             "keyspace, watches, keep-alives and locks do not count."));
  flags.push_back(Number("executors", "COUNT", &Flags::executors, 0, 64,
                         "Threads that serve the connections of clients. With 0, it is half of the "
                         "usable cores, at least 1 and at most 8."));
  flags.push_back(Number("shutdown-timeout-ms", "MS", &Flags::shutdown_timeout_ms, 0, 60000,
                         "How long a stop waits for leaderships to be handed over."));
  flags.push_back(Switch("help", &Flags::help, "Shows the common flags."));
  flags.push_back(Switch("help-all", &Flags::help_all,
                         "Shows all flags, also those for tuning, limits and repairs."));
  flags.push_back(Switch("version", &Flags::version,
                         "Shows the version, the commit and the formats that can be read."));
  return flags;
}

}  // namespace rasputin::server
