// See cluster_draw.h.

#include "tests/sim/cluster_draw.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace rasputin::sim {

namespace {

using std::chrono::milliseconds;

ClockErrors DrawClock(double rate_error_max, Random* random) {
  const auto most = static_cast<int64_t>(rate_error_max * 1e6) - 1;
  const auto draw = [&]() -> int64_t {
    switch (random->Below(4)) {
      case 0:
        return 0;
      case 1:
        return most;
      case 2:
        return -most;
      default:
        return random->Between(-most, most);
    }
  };
  ClockErrors errors;
  errors.boot_ppm = draw();
  errors.raw_ppm = random->Chance(0.5) ? errors.boot_ppm : draw();
  errors.wall_offset_us = random->Between(-2'000'000, 2'000'000);
  return errors;
}

// Often so small that whoever is away for a while needs a snapshot.
void DrawLogLimits(ClusterOptions* cluster, Random* random) {
  cluster->store.log_retain_bytes = uint64_t{1 << 10} << random->Below(10);
  cluster->store.log_retain_dead_bytes = cluster->store.log_retain_bytes / 4;
  if (cluster->store.log_retain_bytes < 64 << 10) cluster->store.log_retain_sizes = 0;
  cluster->store.log_kept_bytes_max = cluster->store.log_retain_bytes << 10;
  cluster->store.dead_after = random->Between(1, 10) * cluster->store.lease_duration;
  cluster->store.snapshot_bytes_per_second = uint64_t{16 << 10} << random->Below(12);
  cluster->store.snapshot_bytes_per_second_max = 2 * cluster->store.snapshot_bytes_per_second;
}

// Often so few that what is replayed after a start takes many turns, with others' words between
// them. From a generator of its own, as autopilots.
void DrawTurns(uint64_t seed, ClusterOptions* cluster) {
  Random random = Random(seed).Fork(11);
  if (random.Chance(1.0 / 3)) cluster->store.apply_entries_max = size_t{1} << random.Below(8);
  random.Next();  // Skipping a number keeps the options that known seeds draw.
  if (random.Chance(0.3)) cluster->store.slice_rows = uint64_t{32} << random.Below(3);
}

// In half of the seeds some keys or all are cold, and in some many turns pass during a job.
void DrawJobs(uint64_t seed, ClusterOptions* cluster) {
  Random random = Random(seed).Fork(34);
  if (random.Chance(0.5)) cluster->cold_one_in = uint32_t{1} << random.Below(5);
  if (random.Chance(0.25)) cluster->speed.job_wait_mean = random.Between(300, 4000) * kMicrosecond;
}

// In half of the seeds some clients leave their calls, so that tasks are cancelled at every step.
void DrawImpatience(const SimulationOptions& options, ClusterOptions* cluster) {
  Random random = Random(options.seed).Fork(59);
  if (!options.liveness && random.Chance(0.5)) cluster->leave_chance = 0.05 * random.Between(1, 4);
}

// So eager that ranges merge again within a run, and split again under its load.
void DrawAutopilot(ClusterOptions* cluster, Random random) {
  cluster->autopilot.enabled = cluster->front_ends && random.Chance(0.5);
  cluster->autopilot.merges_max = 1 + static_cast<uint32_t>(random.Below(3));
  cluster->autopilot.merge_rules.age_min = std::chrono::seconds(1 + random.Below(4));
  cluster->autopilot.merge_rules.observed_min = std::chrono::seconds(1);
  cluster->store.split.requests_per_second = random.Chance(0.5) ? 1'000'000 : 5 + random.Below(40);
  cluster->store.split.busy_requests_per_second = 5;
  cluster->autopilot.merge_rules.relief_age_min = std::chrono::seconds(1);
  // In most seeds, ranges merge under any load that is below their threshold.
  if (random.Chance(0.8)) cluster->autopilot.merge_rules.idle_requests_per_second = 1e6;
  cluster->store.split.sustained = std::chrono::seconds(2);
  cluster->store.split.pause = std::chrono::seconds(1);
}

// So impatient that stores are given up, and replicas moved back again, within a run. From a
// generator of its own, as autopilots.
void DrawPlacement(const SimulationOptions& options, ClusterOptions* cluster) {
  Random random = Random(options.seed).Fork(9);
  cluster->placement = cluster->front_ends && (random.Chance(1.0 / 3) || options.placement);
  if (!cluster->placement) return;
  cluster->spares = static_cast<int>(random.Below(3));
  if (options.stores_max != 0) {
    cluster->spares = std::min(cluster->spares, options.stores_max - cluster->stores);
  }
  cluster->stores += cluster->spares;
  while (cluster->clocks.size() < static_cast<size_t>(cluster->stores)) {
    cluster->clocks.push_back(DrawClock(cluster->store.clock_rate_error_max, &random));
  }
  cluster->stores_period = std::chrono::seconds(1 + random.Below(10));
  cluster->zones = random.Below(4);
  range::PlacementRules& rules = cluster->placement_rules;
  rules.replication_factor = cluster->replicas == 5 && random.Chance(0.5) ? 5 : 3;
  rules.store_suspect_after = std::chrono::milliseconds(random.Between(1500, 4000));
  rules.store_dead_after =
      rules.store_suspect_after + std::chrono::milliseconds(random.Between(500, 6000));
  rules.move_pause = std::chrono::milliseconds(random.Between(500, 5000));
  rules.leftover_after = std::chrono::milliseconds(random.Between(1000, 5000));
  rules.moves_max = 1 + static_cast<uint32_t>(random.Below(8));
  rules.transfers_max = 1 + static_cast<uint32_t>(random.Below(16));
  cluster->prefers_zones = options.placement && cluster->zones > 1 && random.Chance(0.7);
}

// Often so small that a handful of clients is too many for a range.
server::FairOptions DrawFair(uint64_t seed) {
  Random random = Random(seed).Fork(8);
  server::FairOptions fair;
  if (random.Chance(0.6)) return fair;
  fair.turn_cost = random.Between(1, 6);
  fair.lane_cost_max = random.Between(1, 12);
  fair.lane_requests_min = 1;
  fair.quantum = random.Between(1, 8);
  fair.range_requests_max = static_cast<uint64_t>(random.Between(1, 4));
  fair.collection_requests_max = fair.range_requests_max + random.Below(3);
  fair.node_requests_max = fair.collection_requests_max + random.Below(3);
  fair.wait_max = std::chrono::milliseconds(random.Between(1, 500));
  return fair;
}

void DrawStore(range::StoreOptions* store, Random* random) {
  store->lease_duration = milliseconds(400);
  store->snapshot_bytes_per_second = 32 << 20;
  store->snapshot_bytes_per_second_max = 256 << 20;
  store->log_segment_bytes = store->log_reserve_bytes = 32 << 10;
  store->lock_wait_max = milliseconds(random->Between(50, 300));
  store->lock_stale_if_awaited = milliseconds(1 << random->Below(8));
  store->lock_stale_after = milliseconds(random->Between(130, 400));
  store->sweep_interval = milliseconds(random->Between(50, 400));
  if (random->Chance(0.3)) store->sweep_rows = random->Between(2, 8);
  if (random->Chance(0.6)) store->changes.ring_bytes = 128 << random->Below(6);
  if (random->Chance(0.3)) store->changes.catch_up_bytes = 256 << random->Below(4);
  if (random->Chance(0.3)) store->changes.slice_rows = random->Between(2, 20);
  if (random->Chance(0.3)) store->changes.answer_bytes_max = random->Between(1, 200);
}

void DrawFront(server::FrontOptions* front, Random* random) {
  front->attempt_wait = front->status_wait = milliseconds(400);
  front->client_lease_ttl_min = milliseconds(200);
  if (random->Chance(0.3)) front->directory_period = milliseconds(1000);
  server::TransactionOptions& transactions = front->transactions;
  transactions.parallel_attempts = random->Chance(0.15) ? 0 : random->Between(1, 2);
  transactions.lock_free_attempts = random->Below(4);
  transactions.attempt_duration = milliseconds(random->Between(300, 1500));
  transactions.lock_resolver_patience = milliseconds(1 << random->Below(11));
  transactions.end_delay = milliseconds(random->Between(0, 30));
  if (random->Chance(0.3)) transactions.crowded_sequences = 512 << random->Below(2);
  front->history.snapshot_hold = milliseconds(random->Between(300, 1500));
  front->history.subscription_hold = milliseconds(random->Between(600, 3000));
  front->history.retention_period = front->history.renewal_period = milliseconds(1000);
  front->subscriptions.unavailable_after = milliseconds(1000);
  if (random->Chance(0.3)) front->subscriptions.shared_bytes = random->Between(100, 1000);
  if (random->Chance(0.4)) {
    front->subscriptions.response_bytes = random->Between(1, 100);
    front->subscriptions.response_bytes_max = front->subscriptions.response_bytes
                                              << random->Below(4);
  }
}

void DrawIntegrity(uint64_t seed, ClusterOptions* cluster) {
  Random random = Random(seed).Fork(40);
  if (random.Chance(0.3)) cluster->flip_chance = 0.005;
  if (random.Chance(0.3)) return;
  cluster->store.compare_interval = milliseconds(random.Between(1000, 5000));
  cluster->store.compare_slice_bytes = uint64_t{4 << 10} << random.Below(8);
  cluster->store.compare_bytes_per_second = 4 * cluster->store.compare_slice_bytes;
}

}  // namespace

ClusterOptions DrawCluster(const SimulationOptions& options, Random* random) {
  ClusterOptions cluster;
  cluster.seed = options.seed;
  cluster.trace = options.trace;
  cluster.hashes_bytes = options.hashes_bytes;
  DrawJobs(options.seed, &cluster);
  DrawImpatience(options, &cluster);
  int members = random->Chance(0.6) ? 3 : 5;
  if (options.stores_max != 0) members = std::min(members, options.stores_max);
  cluster.replicas = members == 5 && random->Chance(0.5) ? 5 : 3;
  cluster.front_ends = random->Chance(0.5) || options.placement || options.transactions ||
                       options.collections || options.keyspaces;
  cluster.fair = DrawFair(options.seed);
  // A front end on a store without any range would have to be told of the meta range.
  cluster.spares = cluster.front_ends ? 0 : static_cast<int>(random->Below(3));
  cluster.stores = members + cluster.spares;
  if (options.stores_max != 0) cluster.stores = std::min(cluster.stores, options.stores_max);
  cluster.spares = cluster.stores - members;
  // What commands come to does not depend on where batches end.
  Random batches = Random(options.seed).Fork(12);
  if (batches.Chance(0.3)) cluster.store.apply_entries_max = 1 + batches.Below(5);
  // Few keys are ever deleted at a time: every other one ends a page.
  if (Random(options.seed).Fork(13).Chance(0.5)) cluster.store.scan_passes_max = 1;
  cluster.store.lease_duration = std::chrono::milliseconds(random->Chance(0.5) ? 2000 : 800);
  cluster.store.fast_failover = Random(options.seed).Fork(90).Chance(0.75);
  cluster.store.log_segment_bytes = uint64_t{64 << 10} << random->Below(4);
  cluster.store.log_reserve_bytes = cluster.store.log_segment_bytes;
  cluster.store.log_cache_bytes = random->Chance(0.3) ? 4 << 10 : 4 << 20;
  cluster.store.flush_bytes = uint64_t{2 << 10} << random->Below(8);
  if (random->Chance(0.3)) cluster.store.append_bytes_max = uint64_t{1} << random->Below(10);
  cluster.store.log_live_bytes_max = 4 * cluster.store.log_segment_bytes;
  for (int i = 0; i < cluster.stores; ++i) {
    cluster.clocks.push_back(DrawClock(cluster.store.clock_rate_error_max, random));
  }
  cluster.split_frames = random->Chance(0.3);
  cluster.encode = random->Chance(0.8);
  DrawLogLimits(&cluster, random);
  // From a generator of its own: what else a seed means did not change when it came to be.
  DrawAutopilot(&cluster, random->Fork(4));
  DrawPlacement(options, &cluster);
  DrawTurns(options.seed, &cluster);
  DrawIntegrity(options.seed, &cluster);
  // A hunt has permissions only if its profile asks for them.
  cluster.permissions = options.adjust == nullptr && Random(options.seed).Fork(19).Chance(0.4);
  cluster.link.in_order = random->Chance(0.7);
  // Far apart: elections take long enough to collide.
  if (random->Chance(0.25)) cluster.link.delay_min = random->Between(5, 60) * kMillisecond;
  if (random->Chance(0.3)) cluster.link.loss = 0.02;
  if (random->Chance(0.3)) cluster.link.duplicate = 0.02;
  if (random->Chance(0.3)) {
    cluster.link.tail_chance = 0.01;
    cluster.link.tail_mean = random->Between(10, 1000) * kMillisecond;
  }
  return cluster;
}

void DrawShortRun(const SimulationOptions& options, Random* random, ClusterOptions* cluster,
                  FaultPlan* plan) {
  // Large clusters, placement and encoding cost much time, so few seeds have them.
  if (!options.placement && random->Chance(0.92)) {
    cluster->placement = cluster->encode = cluster->split_frames = false;
    cluster->stores = std::min(cluster->stores, random->Chance(0.6) ? 4 : 3);
    cluster->replicas = 3;
    cluster->spares = 0;
  }
  cluster->autopilot.enabled = cluster->autopilot.enabled && random->Chance(0.3);
  cluster->patient_connections = true;
  cluster->sample_interval = 200 * kMillisecond;
  cluster->link.delay_min = std::max(cluster->link.delay_min / 10, 50 * kMicrosecond);
  cluster->link.tail_mean /= 10;
  cluster->link.loss /= 4;
  for (ClockErrors& clock : cluster->clocks) clock.wall_offset_us = 0;
  // [T-99] would even out the offsets that these runs give to the clocks.
  cluster->store.follows_fastest_clock = false;
  DrawStore(&cluster->store, random);
  cluster->store.compare_interval /= 4;
  DrawFront(&cluster->front, random);
  plan->interval_mean = random->Between(150, 1000) * kMillisecond;
  plan->length_mean = random->Between(20, 500) * kMillisecond;
  plan->operator_interval_mean = random->Between(300, 1500) * kMillisecond;
  for (bool* on : {&plan->splits, &plan->merges, &plan->transfers, &plan->changes})
    *on = *on || random->Chance(0.5);
}

}  // namespace rasputin::sim
