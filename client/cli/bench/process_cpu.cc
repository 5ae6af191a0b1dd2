// See process_cpu.h.

#include "client/cli/bench/process_cpu.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"

namespace rasputin::client {
namespace {

constexpr char kListenState[] = "0A";  // TCP_LISTEN of the kernel's <net/tcp_states.h>.

std::string ReadFile(const std::string& path) {
  std::ifstream file(path);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

std::vector<std::string> NamesIn(const std::string& folder) {
  std::vector<std::string> names;
  DIR* directory = opendir(folder.c_str());
  if (directory == nullptr) return names;
  while (const dirent* entry = readdir(directory)) names.emplace_back(entry->d_name);
  closedir(directory);
  return names;
}

// "socket:[INODE]" of everything that listens on the port.
std::set<std::string> ListeningSockets(int port) {
  const std::string suffix = absl::StrFormat(":%04X", port);
  std::set<std::string> sockets;
  for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    std::istringstream lines(ReadFile(table));
    std::string line;
    while (std::getline(lines, line)) {
      const std::vector<std::string> fields = absl::StrSplit(line, ' ', absl::SkipEmpty());
      if (fields.size() > 9 && fields[3] == kListenState && fields[1].size() > suffix.size() &&
          fields[1].compare(fields[1].size() - suffix.size(), suffix.size(), suffix) == 0) {
        sockets.insert(absl::StrCat("socket:[", fields[9], "]"));
      }
    }
  }
  return sockets;
}

bool HoldsAny(const std::string& fd_folder, const std::set<std::string>& sockets) {
  for (const std::string& name : NamesIn(fd_folder)) {
    char target[64];
    const ssize_t length =
        readlink(absl::StrCat(fd_folder, "/", name).c_str(), target, sizeof(target));
    if (length > 0 && sockets.count(std::string(target, static_cast<size_t>(length))) != 0) {
      return true;
    }
  }
  return false;
}

// Returns the name and the parent of a process that a supervisor has started, or else the parent 0.
std::pair<std::string, int> DescribeSupervised(int pid) {
  const std::string stat = ReadFile(absl::StrCat("/proc/", pid, "/stat"));
  const size_t name_begin = stat.find('(');
  const size_t name_end = stat.rfind(')');
  if (name_begin == std::string::npos || name_end == std::string::npos) return {"", 0};
  const std::string name = stat.substr(name_begin + 1, name_end - name_begin - 1);
  std::string state;
  int parent = 0;
  std::istringstream(stat.substr(name_end + 1)) >> state >> parent;
  return {name, absl::StartsWith(name, "rasputind-") ? parent : 0};
}

double ToSeconds(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

}  // namespace

std::optional<int> FindListener(const std::string& address) {
  const size_t colon = address.rfind(':');
  int port = 0;
  if (colon == std::string::npos || !absl::SimpleAtoi(address.substr(colon + 1), &port)) {
    return std::nullopt;
  }
  const std::string host = address.substr(0, colon);
  if (host != "localhost" && host != "[::1]" && host.rfind("127.", 0) != 0) return std::nullopt;
  const std::set<std::string> sockets = ListeningSockets(port);
  if (sockets.empty()) return std::nullopt;
  for (const std::string& name : NamesIn("/proc")) {
    int pid = 0;
    if (absl::SimpleAtoi(name, &pid) && HoldsAny(absl::StrCat("/proc/", pid, "/fd"), sockets)) {
      return pid;
    }
  }
  return std::nullopt;
}

int MainProcessOf(int pid) {
  const int parent = DescribeSupervised(pid).second;
  // A program's file may have such a name too.
  return ReadFile(absl::StrCat("/proc/", parent, "/comm")) == "rasputind\n" ? parent : pid;
}

std::vector<ServerProcess> ListSupervised(int pid) {
  std::vector<ServerProcess> children;
  for (const std::string& entry : NamesIn("/proc")) {
    int child = 0;
    if (!absl::SimpleAtoi(entry, &child)) continue;
    const auto [name, parent] = DescribeSupervised(child);
    if (parent == pid) children.push_back({name, child});
  }
  std::sort(children.begin(), children.end(),
            [](const auto& one, const auto& other) { return one.name < other.name; });
  return children;
}

std::optional<unsigned long long> TicksOfStat(const std::string& stat) {
  // The second field is the name in parentheses, which may hold blanks and parentheses.
  const size_t name_end = stat.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  const std::vector<std::string> fields =
      absl::StrSplit(stat.substr(name_end + 1), ' ', absl::SkipEmpty());
  uint64_t user = 0;
  uint64_t system = 0;
  // Fields 14 and 15 of proc(5); field 3 is the first behind the name.
  if (fields.size() < 13 || !absl::SimpleAtoi(fields[11], &user) ||
      !absl::SimpleAtoi(fields[12], &system)) {
    return std::nullopt;
  }
  return user + system;
}

std::optional<double> ProcessCpuSeconds(int pid) {
  clockid_t clock = 0;
  timespec time = {};
  if (pid > 0 && clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &time) == 0) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
  }
  // Where the clock of another process cannot be read, ticks of 10 ms must do.
  const auto ticks = TicksOfStat(ReadFile(absl::StrCat("/proc/", pid, "/stat")));
  if (!ticks.has_value()) return std::nullopt;
  return static_cast<double>(*ticks) / static_cast<double>(sysconf(_SC_CLK_TCK));
}

std::map<std::string, double> ThreadCpuSeconds(int pid) {
  std::map<std::string, double> seconds;
  const std::string tasks = absl::StrCat("/proc/", pid, "/task/");
  for (const std::string& task : NamesIn(tasks)) {
    uint64_t nanoseconds = 0;
    if (task[0] == '.' || !(std::ifstream(tasks + task + "/schedstat") >> nanoseconds)) continue;
    const std::string name = ReadFile(tasks + task + "/comm");
    seconds[name.substr(0, name.find('\n'))] += static_cast<double>(nanoseconds) / 1e9;
  }
  return seconds;
}

double OwnCpuSeconds() {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return ToSeconds(usage.ru_utime) + ToSeconds(usage.ru_stime);
}

double MachineBusySeconds() {
  // "cpu user nice system idle iowait irq softirq steal ..." in ticks, proc(5).
  const std::string text = ReadFile("/proc/stat");
  const std::vector<std::string> fields =
      absl::StrSplit(text.substr(0, text.find('\n')), ' ', absl::SkipEmpty());
  double busy = 0;
  for (const size_t i : {1, 2, 3, 6, 7, 8}) {
    uint64_t ticks = 0;
    if (i < fields.size() && absl::SimpleAtoi(fields[i], &ticks)) {
      busy += static_cast<double>(ticks);
    }
  }
  return busy / static_cast<double>(sysconf(_SC_CLK_TCK));
}

}  // namespace rasputin::client
