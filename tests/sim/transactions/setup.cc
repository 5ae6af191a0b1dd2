// See setup.h.

#include "tests/sim/transactions/setup.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "tests/sim/cluster_draw.h"
#include "tests/sim/transactions/actions.h"

namespace rasputin::sim::transactions {

namespace {

LoadOptions DrawLoad(Random* random) {
  LoadOptions load;
  const double density = 0.3 + 0.7 * random->Unit();
  for (const Actions::Kind& kind : Actions::Kinds()) {
    load.mix.*kind.weight = random->Chance(density) ? static_cast<int>(random->Between(1, 3)) : 0;
  }
  ++load.mix.payments;
  ++load.mix.mixes;
  ++load.mix.runs;
  ++load.mix.rushes;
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
  load.ends_holds = !load.retention && random->Chance(0.25);
  load.upgrade = random->Chance(0.1);
  load.real_time_order = random->Chance(0.1);
  load.drop = random->Chance(0.1);
  if (load.drop) load.mix.receipts += 4;
  load.await_garbage = random->Chance(0.1);
  load.pause_mean = (100 * kMicrosecond) << random->Below(8);
  load.events = random->Chance(0.3);
  load.named = random->Chance(0.6) && load.retention && !load.upgrade;
  return load;
}

void DrawRunsAndGroups(Random* random, server::TransactionOptions* transactions) {
  if (random->Chance(0.8)) transactions->summary_reads_min = random->Between(1, 2);
  if (random->Chance(0.3)) transactions->group_members_max = random->Between(2, 4);
}

void LeaveOut(const SimulationOptions& options, Setup* setup) {
  const auto consider = [&](const char* name, auto* setting) {
    if (options.without.count(name) != 0) *setting = {};
    if (*setting) absl::StrAppend(&setup->actions, setup->actions.empty() ? "" : " ", name);
  };
  LoadOptions& load = setup->load;
  for (const Actions::Kind& kind : Actions::Kinds()) consider(kind.name, &(load.mix.*kind.weight));
  consider("subscribers", &load.subscribers);
  consider("named", &load.named);
  consider("repeated", &load.repeated);
  consider("expiring", &load.expiring);
  consider("events", &load.events);
  consider("clock_offset_max", &load.clock_offset_max);
  consider("aimed", &load.aimed);
  consider("held_back", &load.held_back);
  consider("retention", &load.retention);
  consider("ends_holds", &load.ends_holds);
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
  if (load.upgrade) {
    cluster.cluster_version = range::kOldestClusterVersion;
    load.real_time_order = plan.store_losses = plan.decommissions = false;
  }
  if (load.upgrade || !load.retention) load.named = false;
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
  DrawShortRun(options, &random, &setup.cluster, &setup.plan);
  DrawRunsAndGroups(&random, &setup.cluster.front.transactions);
  if (options.focus != nullptr) options.focus(&setup.cluster, &setup.load, &setup.plan);
  LeaveOut(options, &setup);
  Reconcile(&setup);
  return setup;
}

}  // namespace rasputin::sim::transactions
