// Reads what Linux counts of processor time and allows of memory, from /proc and from control
// groups of version 1 or 2.
//
// The kernel answers from memory, so nothing here blocks. A missing or malformed file is no error:
// its figures are left out. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_OS_PROCESSOR_KERNEL_FILES_H_
#define RASPUTIN_SERVER_OS_PROCESSOR_KERNEL_FILES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rasputin::server {

// A control group that limits the process. All times count from an arbitrary start.
struct QuotaCounters {
  double cores = 0;
  std::optional<double> used_seconds;  // Of all processes in the group.
  double throttled_seconds = 0;        // The length of the periods in which the quota ran out.
};

struct ProcessorCounters {
  double used_seconds = 0;
  double idle_seconds = 0;  // Of the processors on which the process may run.
  uint64_t machine_id = 0;  // Stands for the running kernel and those processors.
  std::map<std::string, QuotaCounters> quotas;  // By folder: the own group and those above it.
};

class KernelFiles {
 public:
  // `root` is put before every path. It is empty except in tests.
  explicit KernelFiles(std::string root);

  // Returns nullopt if the time of the process or of the machine cannot be read.
  std::optional<ProcessorCounters> Read();
  // Returns the seconds that each thread named executor-N has used, by its id.
  std::map<std::string, double> ReadExecutors() const;
  // Returns the machine's memory or the lowest limit of a control group, whichever is less, or 0.
  uint64_t ReadMemoryBytes() const;

 private:
  const std::string root_;
  const std::string boot_id_;
  // The folders are found anew when the process has moved to another group.
  std::string membership_;
  std::vector<std::string> group_folders_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_PROCESSOR_KERNEL_FILES_H_
