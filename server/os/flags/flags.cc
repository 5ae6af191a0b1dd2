// Parses and describes the flags of flag_table.h.

#include "server/os/flags/flags.h"

#include <arpa/inet.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/route/host_port.h"
#include "server/os/flags/cluster_flags.h"
#include "server/os/flags/config_file.h"
#include "server/os/flags/flag_table.h"
#include "server/os/flags/memory_share.h"
#include "server/os/flags/text.h"
#include "server/os/flags/values.h"

namespace rasputin::server {
namespace {

struct Assignment {
  std::string name;  // As in the table.
  std::string value;
  std::string from;  // "FILE:LINE: ", or empty.
};

const Flag* FindFlag(const std::vector<Flag>& table, const std::string& name) {
  for (const Flag& flag : table) {
    if (flag.name == name) return &flag;
  }
  return nullptr;
}

absl::Status Unknown(const std::vector<Flag>& table, const std::string& name,
                     const std::string& from) {
  if (name == "turn-threads" || name == "range-series-max") {
    return absl::InvalidArgumentError(absl::StrCat(
        from, "flag --", name, " was removed: ",
        name == "turn-threads" ? "it had no effect, so delete it"
                               : "write metric-series-max in its place, with the same value",
        ", and start the node again"));
  }
  std::vector<std::string> names;
  for (const Flag& flag : table) names.push_back(flag.name);
  const std::string nearest = NearestName(name, names);
  return absl::InvalidArgumentError(
      absl::StrCat(from, "unknown flag --", Visible(name),
                   nearest.empty() ? "" : absl::StrCat("; did you mean --", nearest, "?"),
                   nearest.empty() ? "; see rasputind --help-all" : " See rasputind --help-all"));
}

// The flag that an argument begins with: -- and its name, or what editors and habits make of it.
// Empty: none.
std::string NameOfArgument(absl::string_view argument) {
  const std::string name = NormalizedName(argument.substr(0, argument.find('=')));
  const size_t begins = name.find_first_not_of('-');
  return begins == 0 || begins == std::string::npos ? "" : name.substr(begins);
}

// CLI11 would give `--locality=` or a bare `--storage-dir` the next flag as its value. A variable
// that is not set leaves such arguments, and a guard around the library is longer than this.
absl::StatusOr<std::vector<Assignment>> SplitArguments(const std::vector<Flag>& table,
                                                       const std::vector<std::string>& arguments) {
  std::vector<Assignment> assignments;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& text = arguments[i];
    const std::string name = NameOfArgument(text);
    if (name.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("unexpected argument '", Visible(text), "'; see rasputind --help"));
    }
    const Flag* flag = FindFlag(table, name == "h" ? "help" : name);
    const size_t equals = text.find('=');
    const Flag* off = nullptr;
    if (flag == nullptr && equals == std::string::npos && absl::StartsWith(name, "no")) {
      off = FindFlag(table, name.substr(absl::StartsWith(name, "no-") ? 3 : 2));
    }
    if (off != nullptr && off->value.empty()) {
      assignments.push_back({off->name, "false", ""});
      continue;
    }
    if (flag == nullptr) return Unknown(table, name, "");
    const bool more =
        i + 1 < arguments.size() && !(absl::StartsWith(arguments[i + 1], "--") &&
                                      FindFlag(table, NameOfArgument(arguments[i + 1])) != nullptr);
    if (equals != std::string::npos) {
      assignments.push_back({flag->name, text.substr(equals + 1), ""});
    } else if (flag->value.empty()) {
      // No argument stands alone, so this can only be the value.
      const bool valued = more && ParseSwitch(arguments[i + 1]).has_value();
      assignments.push_back({flag->name, valued ? arguments[++i] : "", ""});
    } else if (more) {
      assignments.push_back({flag->name, arguments[++i], ""});
    } else {
      return absl::InvalidArgumentError(
          absl::StrCat("flag --", flag->name, " takes a value: --", flag->name, "=", flag->value));
    }
  }
  return assignments;
}

// What the value means. Of a path, what is there under the very name counts: an earlier version
// took quotes and comments for a part of it.
std::string MeaningOf(const Flag& flag, const Assignment& assignment) {
  const std::string& value = assignment.value;
  if (flag.is_path && access(value.c_str(), F_OK) == 0) return value;
  const absl::string_view text = TrimBlanks(value);
  return std::string(Unquoted(assignment.from.empty() ? text : WithoutComment(text)));
}

// Any text is a valid path or label, so a misread line would put the data elsewhere without a word.
// A path that is there may already hold data, and passes.
absl::Status CheckFreeText(const Flag& flag, const Assignment& line, const Flags& flags) {
  const bool is_dirs = flag.name == "store-dirs";
  std::vector<std::string> parts;
  if (flag.is_path || flag.value == "HOST") parts.push_back(flag.get(flags));
  if (is_dirs || flag.name == "locality") parts = absl::StrSplit(flag.get(flags), ',');
  for (const std::string& part : parts) {
    const bool is_comment = is_dirs && absl::StrContains(WithoutComment(line.value), " ;") &&
                            !absl::StartsWith(part, "/");
    if (access(part.c_str(), F_OK) == 0) continue;
    if (!IsUtf8(part)) {
      return absl::InvalidArgumentError(
          absl::StrCat(line.from, "flag --", flag.name, " names '", Visible(part),
                       "', which is not there and is no UTF-8: save the file as UTF-8"));
    }
    if (!HasStraySyntax(part) && !is_comment) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        line.from, "flag --", flag.name, " would take '", Visible(part), "' literally: write ",
        flag.value, " without brackets, ~, $ or stray quotes, and begin a comment with #"));
  }
  return absl::OkStatus();
}

absl::Status Assign(const std::vector<Flag>& table, const std::vector<Assignment>& assignments,
                    Flags* flags) {
  std::string store_dirs;
  for (const Assignment& assignment : assignments) {
    const Flag* flag = FindFlag(table, assignment.name);
    if (flag == nullptr) return Unknown(table, assignment.name, assignment.from);
    if (flag->set == nullptr) {
      if (assignment.from.empty()) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(assignment.from, "--", flag->name, " belongs on the command line"));
    }
    std::string value = MeaningOf(*flag, assignment);
    // People name one disk on each line. If only the last one counted, data would go elsewhere.
    if (flag->name == "store-dirs") {
      absl::StrAppend(&store_dirs, store_dirs.empty() ? "" : ",", value);
      value = store_dirs;
    }
    const std::string problem = flag->set(value, flags);
    if (!problem.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(assignment.from, "flag --", flag->name, " ",
                                                     problem, ", not '", Visible(value), "'"));
    }
    if (assignment.from.empty()) continue;
    if (absl::Status plain = CheckFreeText(*flag, assignment, *flags); !plain.ok()) return plain;
  }
  return absl::OkStatus();
}

absl::Status AssignFile(const std::vector<Flag>& table, const std::string& path, Flags* flags) {
  const absl::StatusOr<std::vector<Setting>> settings = ReadSettings(path);
  if (!settings.ok()) return settings.status();
  std::vector<Assignment> assignments;
  for (const Setting& setting : *settings) {
    const std::string from = absl::StrCat(Visible(path), ":", setting.line, ": ");
    // Also as on the command line, with hyphens.
    const std::string name = NormalizedName(setting.name);
    assignments.push_back(
        {name.substr(std::min(name.find_first_not_of('-'), name.size())), setting.value, from});
  }
  if (assignments.empty()) {
    flags->remarks.push_back(
        absl::StrCat("--config file ", Visible(path), " has no settings: the defaults hold"));
  }
  return Assign(table, assignments, flags);
}

// A flag whose default follows the node's memory. Unless it grows, Flags has its largest default.
struct ScaledFlag {
  uint64_t Flags::*field;
  MemoryShare share;
  bool grows = false;
};

constexpr uint64_t kNotGiven = ~uint64_t{0};
constexpr ScaledFlag kScaledFlags[] = {
    {&Flags::block_cache_bytes, {4, 1}, /*grows=*/true},
    {&Flags::log_cache_bytes, {32, 4}},
    {&Flags::log_live_bytes_max, {3, 64}},  // The index of the log is in memory.
    {&Flags::change_ring_bytes, {64, 2}},
    {&Flags::client_memory_bytes, {16, 40}},  // A port has room for two of the largest messages.
    {&Flags::peer_memory_bytes, {16, 40}},
    {&Flags::call_bytes_max, {16, 32}},
    {&Flags::node_request_bytes_max, {16, 32}},
    {&Flags::object_memory_bytes, {16, 32}},
};

uint64_t DefaultFor(const ScaledFlag& scaled, uint64_t memory) {
  return scaled.share.Of(memory, scaled.grows && memory != 0 ? kNotGiven : Flags().*scaled.field);
}

void FitDefaults(uint64_t usable_memory_bytes, Flags* flags) {
  if (flags->memory_bytes == 0) flags->memory_bytes = usable_memory_bytes;
  flags->memory_bytes = (flags->memory_bytes * flags->memory_percent + 99) / 100;
  for (const ScaledFlag& scaled : kScaledFlags) {
    if (flags->*scaled.field != kNotGiven) continue;
    flags->*scaled.field = DefaultFor(scaled, flags->memory_bytes);
    flags->fitted.push_back(scaled.field);
  }
}

// A size that was given holds for the whole node, but no share falls below what a store needs.
void ShareMemory(uint64_t stores, Flags* flags) {
  flags->memory_bytes /= stores;
  for (const ScaledFlag& scaled : kScaledFlags) {
    uint64_t& bytes = flags->*scaled.field;
    if (std::count(flags->fitted.begin(), flags->fitted.end(), scaled.field) != 0) {
      bytes = DefaultFor(scaled, flags->memory_bytes);
    } else {
      bytes = std::min(bytes, std::max(bytes / stores, scaled.share.min_mib << 20));
    }
  }
}

absl::Status CheckMemoryOfStores(const Flags& flags) {
  // A machine of 512 MiB for each store keeps a part of that for its kernel.
  constexpr uint64_t kStoreBytesMin = 448 << 20;
  if (flags.stores == 1 || flags.memory_bytes == 0 ||
      flags.memory_bytes / flags.stores >= kStoreBytesMin) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      flags.stores, " stores need 512 MiB of memory each, and this node has ",
      flags.memory_bytes >> 20, " MiB: lower --stores, or give it more memory (--memory-bytes)"));
}

std::string DescribeDefault(const ScaledFlag& scaled) {
  const std::string share = absl::StrCat("the node's memory divided by ", scaled.share.one_in);
  if (scaled.grows) return share;
  return absl::StrCat(share, ", from ", scaled.share.min_mib, " to ", Flags().*scaled.field >> 20,
                      " MiB");
}

// These are the flags of --help, in its order.
constexpr absl::string_view kCommonFlags =
    "config storage-dir seed-peers single-node dev replace-lost-store "
    "advertise-host listen-host peer-port cli-port http-port locality "
    "secret-file certs-dir tls etcd-keyspace etcd-ports etcd-tls "
    "memory-bytes memory-percent stores store-dirs logfile log-format verbose "
    "help help-all version";

std::string Describe(const Flag& flag) {
  std::string value = flag.get(Flags());
  for (const ScaledFlag& scaled : kScaledFlags) {
    if (scaled.field == flag.number) value = DescribeDefault(scaled);
  }
  return absl::StrCat("  --", flag.name, flag.value.empty() ? "" : "=" + flag.value, "\n      ",
                      flag.sentence, IsClusterFlag(flag.name) ? " See `cluster settings`." : "",
                      value.empty() ? "" : absl::StrCat(" Default: ", value, "."), "\n");
}

}  // namespace

absl::StatusOr<Flags> ParseFlags(const std::vector<std::string>& arguments,
                                 uint64_t usable_memory_bytes) {
  const std::vector<Flag> table = AllFlags();
  absl::StatusOr<std::vector<Assignment>> given = SplitArguments(table, arguments);
  if (!given.ok()) return given.status();
  Flags flags;
  for (const ScaledFlag& scaled : kScaledFlags) flags.*scaled.field = kNotGiven;
  const std::string unnamed = flags.storage_dir;
  flags.storage_dir.clear();
  for (const Assignment& assignment : *given) {
    if (assignment.name != "config") continue;
    const std::string path = MeaningOf(*FindFlag(table, assignment.name), assignment);
    const absl::Status read = AssignFile(table, path, &flags);
    if (!read.ok()) return read;
  }
  absl::Status status = Assign(table, *given, &flags);
  // A development node takes a temporary directory unless one is named.
  if (flags.storage_dir.empty() && !flags.dev) flags.storage_dir = unnamed;
  if (status.ok()) status = CompleteFlags(&flags);
  if (!status.ok()) return status;
  FitDefaults(usable_memory_bytes, &flags);
  if (status = CheckMemoryOfStores(flags); !status.ok()) return status;
  return flags;
}

Flags FlagsOfStore(const Flags& node, StorePlace place, std::string directory) {
  Flags flags = node;
  ShareMemory(place.count, &flags);
  flags.storage_dir = std::move(directory);
  flags.place = std::move(place);
  flags.place.node = api::JoinHostPort(node.advertise_host, node.peer_port);
  flags.place.node_dir = node.storage_dir;
  if (flags.place.number == 1) return flags;
  flags.peer_port += static_cast<int>(flags.place.number) - 1;
  flags.cli_port += static_cast<int>(flags.place.number) - 1;
  std::vector<std::string>& seeds = flags.seed_peers;
  if (std::count(seeds.begin(), seeds.end(), flags.place.node) == 0) {
    seeds.push_back(flags.place.node);
  }
  flags.single_node = flags.dev = false;
  flags.init_permit.clear();
  flags.etcd_port_first = flags.etcd_port_last = 0;
  flags.etcd_keyspace.clear();
  flags.etcd_tls.clear();
  flags.remarks.clear();
  return flags;
}

std::string WrongInHost(const std::string& host) {
  if (host.empty()) return "must not be empty";
  if (!IsUtf8(host)) return "must be text in UTF-8";
  in6_addr address;
  const bool colon = host.find(':') != std::string::npos;
  const bool ipv6 = inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), &address) == 1;
  if (HasBlankOrControl(host) || host.find_first_of("/,;\"'") != std::string::npos ||
      (colon && !ipv6)) {
    return "must be one name or address, without a port";
  }
  return "";
}

std::string DescribeFlags(bool all) {
  std::string text =
      "rasputind, the server of Rasputin.\n\n"
      "  rasputind --seed-peers=node1:7770,node2:7770,node3:7770 --secret-file=FILE\n"
      "  rasputind --single-node --storage-dir=DIR\n"
      "  rasputind --dev\n"
      "  rasputind verify --help     (checks the files of a store; the node stopped)\n"
      "  rasputind recover --help    (for ranges whose majority is lost for good; the node stopped)"
      "\n\nFlags (--name=value or --name value), also in RASPUTIND_FLAGS; the command line wins:\n";
  const std::vector<Flag> table = AllFlags();
  const std::vector<std::string> common = absl::StrSplit(kCommonFlags, ' ');
  for (const std::string& name : common) text += Describe(*FindFlag(table, name));
  for (const Flag& flag : table) {
    if (all && std::count(common.begin(), common.end(), flag.name) == 0) text += Describe(flag);
  }
  return text;
}

}  // namespace rasputin::server
