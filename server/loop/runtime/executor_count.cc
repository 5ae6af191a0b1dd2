// Implements executor_count.h.

#include "server/loop/runtime/executor_count.h"

#include <sched.h>

#include <algorithm>
#include <optional>
#include <thread>

#include "server/os/processor/kernel_files.h"

namespace rasputin::server {

double UsableCores() {
  double cores = std::thread::hardware_concurrency();
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof(allowed), &allowed) == 0) cores = CPU_COUNT(&allowed);
  if (const std::optional<ProcessorCounters> counters = KernelFiles("").Read()) {
    for (const auto& [folder, quota] : counters->quotas) cores = std::min(cores, quota.cores);
  }
  return cores;
}

size_t ExecutorsFor(double cores) { return static_cast<size_t>(std::clamp(cores / 2, 1.0, 8.0)); }

}  // namespace rasputin::server
