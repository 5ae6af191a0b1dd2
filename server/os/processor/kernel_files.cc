// See kernel_files.h.

#include "server/os/processor/kernel_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace rasputin::server {
namespace {

using Words = std::vector<absl::string_view>;

std::string ReadFile(const std::string& path) {
  std::string text;
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return text;
  char buffer[4096];
  for (ssize_t got = 0; (got = read(file, buffer, sizeof buffer)) > 0;) {
    text.append(buffer, static_cast<size_t>(got));
  }
  close(file);
  return text;
}

Words WordsOf(absl::string_view text) {
  return absl::StrSplit(text, absl::ByAnyChar(" \t\n"), absl::SkipEmpty());
}

std::optional<double> NumberOf(absl::string_view text) {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(text, &number)) return std::nullopt;
  return static_cast<double>(number);
}

absl::string_view WordAfter(absl::string_view text, absl::string_view name) {
  const Words words = WordsOf(text);
  const auto at = std::find(words.begin(), words.end(), name);
  return words.end() - at < 2 ? absl::string_view() : at[1];
}

// Adds the two counts of clock ticks that begin at `first`.
std::optional<double> SecondsOfPair(const Words& words, size_t first) {
  if (words.size() < first + 2) return std::nullopt;
  const std::optional<double> a = NumberOf(words[first]);
  const std::optional<double> b = NumberOf(words[first + 1]);
  if (!a.has_value() || !b.has_value()) return std::nullopt;
  return (*a + *b) / static_cast<double>(sysconf(_SC_CLK_TCK));
}

// Returns user and system time. They follow the name, which may contain blanks and brackets.
std::optional<double> UsedSeconds(absl::string_view stat) {
  return SecondsOfPair(WordsOf(stat.substr(stat.rfind(')') + 1)), 11);
}

// `list` is written like "0-3,8". An empty one allows every processor.
bool Allows(absl::string_view list, double processor) {
  for (const absl::string_view part : absl::StrSplit(list, ',', absl::SkipEmpty())) {
    const Words ends = absl::StrSplit(part, '-');
    if (NumberOf(ends.front()) <= processor && processor <= NumberOf(ends.back())) return true;
  }
  return list.empty();
}

// Waiting for a disk counts as idle, because other work could run meanwhile.
std::optional<double> IdleSeconds(absl::string_view stat, absl::string_view allowed) {
  std::optional<double> idle;
  for (const absl::string_view line : absl::StrSplit(stat, '\n')) {
    if (!absl::StartsWith(line, "cpu")) break;
    const Words words = WordsOf(line);
    const std::optional<double> processor = NumberOf(words[0].substr(3));
    if (!processor.has_value() || !Allows(allowed, *processor)) continue;
    idle = idle.value_or(0) + SecondsOfPair(words, 4).value_or(0);
  }
  return idle;
}

// This is FNV-1a, so that all builds agree.
uint64_t Hash(absl::string_view text) {
  uint64_t hash = 14695981039346656037u;
  for (const char c : text) hash = (hash ^ static_cast<uint8_t>(c)) * 1099511628211u;
  return hash;
}

bool Names(absl::string_view list, absl::string_view controller) {
  return absl::StrContains(absl::StrCat(",", list, ","), absl::StrCat(",", controller, ","));
}

// Returns the folder of the process's group, and the visible folders above it.
std::vector<std::string> FindGroupFolders(absl::string_view controller,
                                          absl::string_view membership, absl::string_view mounts) {
  absl::string_view group;
  bool version_1 = false;
  for (const absl::string_view line : absl::StrSplit(membership, '\n')) {
    const Words parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3 || version_1) continue;
    version_1 = Names(parts[1], controller);
    if (version_1 || parts[1].empty()) group = parts[2];
  }
  for (const absl::string_view line : absl::StrSplit(mounts, '\n')) {
    const Words words = WordsOf(line);
    if (words.size() < 9 || WordAfter(line, "-") != (version_1 ? "cgroup" : "cgroup2")) continue;
    if (version_1 && !Names(words.back(), controller)) continue;
    // A container mounts only a part of the hierarchy. The fourth word says which.
    absl::string_view below = absl::StripSuffix(group, "/");
    if (!absl::ConsumePrefix(&below, absl::StripSuffix(words[3], "/"))) continue;
    if (!below.empty() && below[0] != '/') continue;
    std::vector<std::string> folders = {std::string(words[4])};
    for (const absl::string_view name : absl::StrSplit(below, '/', absl::SkipEmpty())) {
      folders.push_back(absl::StrCat(folders.back(), "/", name));
    }
    return folders;
  }
  return {};
}

// A group without a quota has "max" or "-1" in its place, or no such file.
std::optional<QuotaCounters> ReadQuota(const std::string& folder) {
  std::string limit = ReadFile(folder + "/cpu.max");
  if (limit.empty()) {
    limit = ReadFile(folder + "/cpu.cfs_quota_us") + " " + ReadFile(folder + "/cpu.cfs_period_us");
  }
  const Words words = WordsOf(limit);
  if (words.size() != 2) return std::nullopt;
  const double quota_us = NumberOf(words[0]).value_or(0);
  const double period_us = NumberOf(words[1]).value_or(0);
  if (quota_us == 0 || period_us == 0) return std::nullopt;
  QuotaCounters quota;
  quota.cores = quota_us / period_us;
  const std::string stat = ReadFile(folder + "/cpu.stat");
  quota.throttled_seconds = NumberOf(WordAfter(stat, "nr_throttled")).value_or(0) * period_us / 1e6;
  if (const auto used_us = NumberOf(WordAfter(stat, "usage_usec"))) {
    quota.used_seconds = *used_us / 1e6;
  } else if (const auto used_ns = NumberOf(ReadFile(folder + "/cpuacct.usage"))) {
    quota.used_seconds = *used_ns / 1e9;
  }
  return quota;
}

}  // namespace

KernelFiles::KernelFiles(std::string root)
    : root_(std::move(root)), boot_id_(ReadFile(root_ + "/proc/sys/kernel/random/boot_id")) {}

std::optional<ProcessorCounters> KernelFiles::Read() {
  const std::string status = ReadFile(root_ + "/proc/self/status");
  const absl::string_view allowed = WordAfter(status, "Cpus_allowed_list:");
  const std::optional<double> used = UsedSeconds(ReadFile(root_ + "/proc/self/stat"));
  const std::optional<double> idle = IdleSeconds(ReadFile(root_ + "/proc/stat"), allowed);
  if (!used.has_value() || !idle.has_value()) return std::nullopt;
  ProcessorCounters counters;
  counters.used_seconds = *used;
  counters.idle_seconds = *idle;
  if (!boot_id_.empty()) counters.machine_id = Hash(absl::StrCat(boot_id_, allowed));
  if (std::string membership = ReadFile(root_ + "/proc/self/cgroup"); membership != membership_) {
    membership_ = std::move(membership);
    group_folders_ = FindGroupFolders("cpu", membership_, ReadFile(root_ + "/proc/self/mountinfo"));
  }
  for (const std::string& folder : group_folders_) {
    if (const auto quota = ReadQuota(root_ + folder)) counters.quotas[folder] = *quota;
  }
  return counters;
}

std::map<std::string, double> KernelFiles::ReadExecutors() const {
  std::map<std::string, double> executors;
  const std::string folder = root_ + "/proc/self/task/";
  DIR* threads = opendir(folder.c_str());
  if (threads == nullptr) return executors;
  while (const dirent* thread = readdir(threads)) {
    if (thread->d_name[0] == '.') continue;
    const std::string stat = ReadFile(folder + thread->d_name + "/stat");
    if (!absl::StrContains(stat, "(executor-")) continue;
    executors[thread->d_name] = UsedSeconds(stat).value_or(0);
  }
  closedir(threads);
  return executors;
}

// A group without a limit has "max" or a huge number in its place, or no such file.
uint64_t KernelFiles::ReadMemoryBytes() const {
  double bytes =
      NumberOf(WordAfter(ReadFile(root_ + "/proc/meminfo"), "MemTotal:")).value_or(0) * 1024;
  constexpr double kLimitBytesMax = 0x1p50;
  for (const std::string& folder : FindGroupFolders("memory", ReadFile(root_ + "/proc/self/cgroup"),
                                                    ReadFile(root_ + "/proc/self/mountinfo"))) {
    for (const char* file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      const double limit = NumberOf(ReadFile(root_ + folder + file)).value_or(0);
      if (limit > 0 && limit < (bytes == 0 ? kLimitBytesMax : bytes)) bytes = limit;
    }
  }
  return static_cast<uint64_t>(bytes);
}

}  // namespace rasputin::server
