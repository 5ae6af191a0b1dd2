// See setup.h.

#include "tests/sim/transactions/setup.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "tests/sim/cluster_draw.h"
#include "tests/sim/transactions/actions.h"

namespace rasputin::sim::transactions {

namespace {

using std::chrono::milliseconds;

LoadOptions DrawLoad(Random* random) {
  LoadOptions load;
  const double density = 0.3 + 0.7 * random->Unit();
  for (const Actions::Kind& kind : Actions::Kinds()) {
    load.mix.*kind.weight = random->Chance(density) ? static_cast<int>(random->Between(1, 3)) : 0;
  }
  ++load.mix.payments;
  ++load.mix.mixes;
  load.groups = static_cast<int>(random->Between(2, 3));
  load.clients = static_cast<int>(random->Between(2, 4));
  load.subscribers = random->Chance(0.2) ? 2 : 1;
  load.repeated = 0.5 * random->Unit();
  load.ttl_mean = kMillisecond << random->Between(1, 8);
  constexpr RealTime kOffsetsMs[] = {0, 1, 5, 20, 20, 100, 400, 2000};
  load.clock_offset_max = kOffsetsMs[random->Below(8)] * kMillisecond;
  load.aimed = random->Chance(0.7) ? 0.1 * random->Unit() : 0;
  load.held_back = random->Chance(0.6) ? 0.15 * random->Unit() : 0;
  load.held_back_mean = kMillisecond << random->Between(2, 9);
  load.retention = random->Chance(0.4);
  load.upgrade = random->Chance(0.1);
  load.real_time_order = random->Chance(0.1);
  load.drop = random->Chance(0.1);
  if (load.drop) load.mix.receipts += 4;
  load.await_garbage = random->Chance(0.1);
  return load;
}

void DrawStore(range::StoreOptions* store, Random* random) {
  store->lease_duration = milliseconds(400);
  store->snapshot_bytes_per_second = 32 << 20;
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
  transactions.finisher_patience = milliseconds(1 << random->Below(11));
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

void LeaveOut(const SimulationOptions& options, Setup* setup) {
  const auto consider = [&](const char* name, auto* setting) {
    if (options.without.count(name) != 0) *setting = {};
    if (*setting) absl::StrAppend(&setup->actions, setup->actions.empty() ? "" : " ", name);
  };
  LoadOptions& load = setup->load;
  for (const Actions::Kind& kind : Actions::Kinds()) consider(kind.name, &(load.mix.*kind.weight));
  consider("subscribers", &load.subscribers);
  consider("repeated", &load.repeated);
  consider("expiring", &load.expiring);
  consider("clock_offset_max", &load.clock_offset_max);
  consider("aimed", &load.aimed);
  consider("held_back", &load.held_back);
  consider("retention", &load.retention);
  consider("real_time_order", &load.real_time_order);
  consider("upgrade", &load.upgrade);
  consider("drop", &load.drop);
  SwitchOff(options.without, &setup->plan);
  if (options.clients_max != 0) load.clients = std::min(load.clients, options.clients_max);
}

// Settles what depends on other settings.
void Reconcile(Setup* setup) {
  ClusterOptions& cluster = setup->cluster;
  LoadOptions& load = setup->load;
  FaultPlan& plan = setup->plan;
  cluster.cluster_version =
      load.upgrade ? range::kRightsClusterVersion : range::kTransactionsClusterVersion;
  if (load.upgrade) load.real_time_order = plan.store_losses = plan.decommissions = false;
  cluster.front.history.permit_duration = cluster.store.lease_duration;
  if (load.real_time_order) {
    load.clock_offset_max = std::min(load.clock_offset_max, 20 * kMillisecond);
    cluster.front.history.clock_distance_max =
        consensus::Duration(2 * load.clock_offset_max + kMillisecond);
  }
  if (!cluster.placement) plan.drains = plan.decommissions = plan.store_losses = false;
  if (plan.store_losses) plan.voters_min = SIZE_MAX;
}

}  // namespace

Setup DrawSetup(const SimulationOptions& options) {
  Random random = Random(options.seed).Fork(21);
  Setup setup{DrawCluster(options, &random), DrawLoad(&random), DrawPlan(&random), ""};
  ClusterOptions& cluster = setup.cluster;
  // Large clusters, placement and encoding cost much time, so few seeds have them.
  if (!options.placement && random.Chance(0.92)) {
    cluster.placement = cluster.encode = cluster.split_frames = false;
    cluster.stores = std::min(cluster.stores, random.Chance(0.6) ? 4 : 3);
    cluster.replicas = 3;
    cluster.spares = 0;
  }
  cluster.autopilot.enabled = cluster.autopilot.enabled && random.Chance(0.3);
  cluster.patient_connections = true;
  cluster.sample_interval = 200 * kMillisecond;
  cluster.link.delay_min = std::max(cluster.link.delay_min / 10, 50 * kMicrosecond);
  cluster.link.tail_mean /= 10;
  cluster.link.loss /= 4;
  for (ClockErrors& clock : cluster.clocks) clock.wall_offset_us = 0;
  DrawStore(&cluster.store, &random);
  DrawFront(&cluster.front, &random);
  FaultPlan& plan = setup.plan;
  plan.interval_mean = random.Between(150, 1000) * kMillisecond;
  plan.length_mean = random.Between(20, 500) * kMillisecond;
  plan.operator_interval_mean = random.Between(300, 1500) * kMillisecond;
  for (bool* on : {&plan.splits, &plan.merges, &plan.transfers, &plan.changes})
    *on = *on || random.Chance(0.5);
  if (options.focus != nullptr) options.focus(&cluster, &setup.load, &plan);
  LeaveOut(options, &setup);
  Reconcile(&setup);
  return setup;
}

}  // namespace rasputin::sim::transactions
