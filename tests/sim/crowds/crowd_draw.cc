// See crowd_draw.h.

#include "tests/sim/crowds/crowd_draw.h"

#include <algorithm>
#include <chrono>

#include "tests/sim/random.h"

namespace rasputin::sim {

void DrawCrowd(ClusterOptions* cluster, WorkloadOptions* workload, FaultPlan* plan) {
  Random random = Random(cluster->seed).Fork(85);
  random.Next();  // Skipping a number keeps the options that known seeds draw.
  cluster->store.slice_rows = uint64_t{4} << random.Below(5);
  cluster->store.session_cache_bytes = uint64_t{1} << random.Between(8, 16);
  cluster->store.session_sweep_interval = std::chrono::milliseconds(random.Between(200, 2000));
  cluster->fair = {};  // Under tiny limits no sets are combined.

  workload->clients = static_cast<int>(random.Between(16, 48));
  workload->keys = workload->clients;
  workload->counters = workload->clients / 4;
  workload->think_mean = 8 * kMillisecond * workload->clients;
  workload->sets = std::max(workload->sets, 3);
  workload->batches = 4;
  workload->scans = 0;
  workload->with_id = 1;
  workload->crowd = true;
  workload->time_leaps = random.Chance(0.5) ? 2 : 0;

  plan->splits = plan->merges = true;
  plan->operator_interval_mean = 400 * kMillisecond;
  plan->wall_steps = false;  // No wrong clock may excuse an expired id.
}

}  // namespace rasputin::sim
