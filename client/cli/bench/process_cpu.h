// CPU time of processes and of the machine, from /proc.
//
// Linux only; processes of other users may be hidden. Thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_PROCESS_CPU_H_
#define RASPUTIN_CLIENT_CLI_BENCH_PROCESS_CPU_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rasputin::client {

struct ServerProcess {
  std::string name;
  int pid = 0;
};

// The process that listens on this host:port of this machine; nullopt: not found, or the host is
// not the loopback.
std::optional<int> FindListener(const std::string& address);

// Returns the supervisor if the process is one of several stores of a node, and else the process.
int MainProcessOf(int pid);
// Returns the children of a node's supervisor with their names, in the order of those. Any other
// process has none.
std::vector<ServerProcess> ListSupervised(int pid);

// User and system time so far, in seconds. nullopt: no such process.
std::optional<double> ProcessCpuSeconds(int pid);
// Returns the same for the living threads of a process. Threads of one name are added up.
std::map<std::string, double> ThreadCpuSeconds(int pid);
// The same of this process.
double OwnCpuSeconds();
// Time that all processors together were busy since the start of the machine, stolen time included.
double MachineBusySeconds();

// Utime plus stime in ticks from the text of /proc/PID/stat; nullopt: not such a text.
std::optional<unsigned long long> TicksOfStat(const std::string& stat);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_PROCESS_CPU_H_
