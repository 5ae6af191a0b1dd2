// Implements executor_count.h.

#include "server/loop/runtime/executor_count.h"

#include <sched.h>

#include <algorithm>
#include <optional>
#include <thread>

#include "server/os/processor/kernel_files.h"

namespace rasputin::server {
namespace {

size_t g_stores_of_node = 1;

}  // namespace

void ShareCoresAmong(size_t stores) { g_stores_of_node = stores; }

double UsableCores() {
  double cores = std::thread::hardware_concurrency();
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof(allowed), &allowed) == 0) cores = CPU_COUNT(&allowed);
  if (const std::optional<ProcessorCounters> counters = KernelFiles("").Read()) {
    for (const auto& [folder, quota] : counters->quotas) cores = std::min(cores, quota.cores);
  }
  return cores / static_cast<double>(g_stores_of_node);
}

size_t ExecutorsFor(double cores) { return static_cast<size_t>(std::clamp(cores / 2, 1.0, 8.0)); }

}  // namespace rasputin::server
