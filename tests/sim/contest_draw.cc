// See contest_draw.h.

#include "tests/sim/contest_draw.h"

#include <chrono>

#include "tests/sim/random.h"

namespace rasputin::sim {

void DrawContest(ClusterOptions* cluster, WorkloadOptions* workload, FaultPlan* plan) {
  Random random = Random(cluster->seed).Fork(31);
  cluster->stores = cluster->replicas = 5;
  cluster->spares = 0;
  cluster->idle_ranges = 16;
  // All that costs time and has no part in elections is left out.
  cluster->front_ends = cluster->placement = cluster->encode = cluster->split_frames = false;
  cluster->link = LinkBehaviour();
  cluster->sample_interval = 200 * kMillisecond;
  cluster->store.lease_duration = std::chrono::milliseconds(1000);
  cluster->store.snapshot_bytes_per_second = 32 << 20;
  cluster->store.snapshot_bytes_per_second_max = 256 << 20;
  workload->clients = 2;
  workload->think_mean = 200 * kMillisecond;
  *plan = FaultPlan();
  plan->lease_lapses = plan->late_votes = plan->late_appends = plan->transfers = true;
  plan->operator_interval_mean = 50 * kMillisecond;
  // Entries travel and are applied one by one, and whoever misses one soon needs a snapshot.
  if (random.Chance(0.6)) {
    cluster->store.append_bytes_max = 1;
    cluster->store.apply_entries_max = 1;
    cluster->store.flush_bytes = cluster->store.log_retain_bytes = 0;
    cluster->store.log_retain_sizes = cluster->store.log_retain_dead_bytes = 0;
    plan->dying_disks = random.Chance(0.4);
    plan->interval_mean = 2000 * kMillisecond;
    plan->length_mean = 200 * kMillisecond;
  }
}

}  // namespace rasputin::sim
