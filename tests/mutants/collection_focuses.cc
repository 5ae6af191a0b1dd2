// See collection_focuses.h.

#include "tests/mutants/collection_focuses.h"

#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/collections/load_options.h"
#include "tests/sim/nemesis.h"

namespace rasputin::mutants {
namespace {

using sim::ClusterOptions;
using sim::FaultPlan;
using sim::kMillisecond;
using std::chrono::milliseconds;

// Each focus begins with one busy workload on three stores without faults, which keeps seeds cheap.
void Only(const char* workload, ClusterOptions* cluster, sim::collections::LoadOptions* load,
          FaultPlan* plan) {
  cluster->stores = cluster->replicas = 3;
  cluster->spares = 0;
  cluster->placement = cluster->autopilot.enabled = cluster->encode = cluster->split_frames = false;
  cluster->link = {};
  cluster->fair = {};
  *load = {};
  load->workloads = {workload};
  load->subscribers = load->snapshots = load->repeated = 0;
  load->burst_interval_mean = 100 * kMillisecond;
  *plan = {};
  plan->interval_mean = 400 * kMillisecond;
  plan->length_mean = plan->operator_interval_mean = 200 * kMillisecond;
}

// The power fails around slow flushes, while the sweeper is eager.
void BlobCrashes(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("bulk", cluster, load, plan);
  cluster->store.flush_bytes = 2 << 10;
  cluster->speed.flush_mean = 60 * kMillisecond;
  cluster->blob->sweep_interval = milliseconds(10);
  cluster->blob->sweep_flush_bytes = 1;
  cluster->blob->file_bytes = 256;
  cluster->blob->unsynced_bytes_max = 1 << 20;
  plan->power_losses = true;
}

// Members need slow snapshots, whose views stay open while values are replaced.
void BlobSnapshots(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  BlobCrashes(cluster, load, plan);
  cluster->speed.flush_mean = 5 * kMillisecond;
  cluster->store.log_retain_sizes = 0;
  cluster->store.log_retain_bytes = cluster->store.log_retain_dead_bytes = 256;
  cluster->store.snapshot_bytes_per_second = 16 << 10;
  cluster->store.snapshot_bytes_per_second_max = 16 << 10;
  cluster->link.delay_min = 10 * kMillisecond;
  cluster->stores = 4;
  plan->changes = true;
}

// Values are damaged while they are read and replaced, and members lag.
void Flips(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("bulk", cluster, load, plan);
  load->flips = 40;
  cluster->link.delay_min = 3 * kMillisecond;
  plan->isolations = true;
}

// Clients give uploads up, and their pieces come late to ranges whose clocks differ.
void LatePieces(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("object", cluster, load, plan);
  cluster->front.objects.upload_duration = milliseconds(100);
  load->settings = {{"object.uploads", 4},
                    {"object.late", 12},
                    {"object.leaving", 50},
                    {"object.reads", 3},
                    {"object.names", 1}};
  load->clock_offset_max = 100 * kMillisecond;
  plan->splits = plan->transfers = plan->wall_steps = true;
}

// Nodes also die while they collect.
void DyingCollectors(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                     FaultPlan* plan) {
  LatePieces(cluster, load, plan);
  plan->kills = true;
}

// One partition is split, trimmed and read, and the nodes that trim it die.
void LogSplits(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("log", cluster, load, plan);
  load->settings = {{"log.partitions", 1}, {"log.splits", 2}, {"log.trims", 2}, {"log.members", 0}};
  load->held_back = 0.1;
  plan->splits = plan->merges = plan->kills = true;
}

// Each append goes to two nodes. Readers and subscribers get their records from packed rows.
void LogPacks(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("log", cluster, load, plan);
  cluster->front.logs.pack_bytes = 1024;
  cluster->store.changes.ring_bytes = 1;
  load->settings = {{"log.partitions", 1}, {"log.trims", 0}, {"log.members", 0}};
  load->repeated = load->subscribers = 1;
}

// Commits hold the head of one partition for a while, among appends, trims and readers.
void LogOrders(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("log", cluster, load, plan);
  cluster->link.delay_min = 2 * kMillisecond;
  load->settings = {{"log.partitions", 1}, {"log.orders", 2}, {"log.members", 0}};
  load->subscribers = load->snapshots = 1;
}

// Readers of all partitions and subscribers begin among appends, and their calls break.
void LogStarts(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("log", cluster, load, plan);
  load->settings = {{"log.partitions", 4}, {"log.whole_reads", 2}, {"log.subscriptions", 1},
                    {"log.members", 0},    {"log.polls", 0},       {"log.orders", 0}};
  plan->splits = true;
}

// Groups claim and stop, while their records are trimmed.
void LogDebts(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("log", cluster, load, plan);
  load->settings = {{"log.partitions", 2},   {"log.members", 1},        {"log.polls", 2},
                    {"log.trims", 2},        {"log.retention_size", 3}, {"log.orders", 0},
                    {"log.subscriptions", 0}};
}

// Many contenders come together, and their requests take long enough to race.
void LockQueues(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("recipes", cluster, load, plan);
  cluster->link.delay_min = 2 * kMillisecond;
  load->settings = {{"recipes.locks", 2}, {"recipes.groups", 0}};
  load->clients = 3;
  load->actions = 1;
  load->burst_interval_mean = 300 * kMillisecond;
}

// Each Produce goes to two nodes, and members come and go.
void Groups(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("recipes", cluster, load, plan);
  load->settings = {{"recipes.locks", 0}, {"recipes.groups", 2}, {"recipes.partitions", 5}};
  load->repeated = 1;
}

// Many records of one partition end their members.
void Poison(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Groups(cluster, load, plan);
  load->settings["recipes.partitions"] = 1;
  load->settings["recipes.poison"] = 2;
  load->repeated = 0;
}

// Values come late and twice, and none expires.
void RollUps(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("timeseries", cluster, load, plan);
  load->settings = {{"timeseries.late", 5}, {"timeseries.repeats", 3}, {"timeseries.expiry", 0}};
  plan->splits = true;
}

// Points come late and twice, and their series are deleted.
void Senders(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("senders", cluster, load, plan);
  load->settings = {{"senders.hosts", 1}, {"senders.repeats", 3}, {"senders.deletions", 1}};
}

// Senders fork, and their clocks are set back.
void FallingTotals(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("senders", cluster, load, plan);
  load->settings = {{"senders.hosts", 1}, {"senders.forks", 2}, {"senders.set_backs", 2}};
}

// Gateways give senders differing labels, whose leases are short.
void ShortLabelLeases(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                      FaultPlan* plan) {
  Only("senders", cluster, load, plan);
  cluster->front.timeseries.label_lease_ms = 20;
  load->settings = {{"senders.hosts", 1}, {"senders.renames", 10}, {"senders.deletions", 0}};
}

void LongLabelLeases(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                     FaultPlan* plan) {
  ShortLabelLeases(cluster, load, plan);
  cluster->front.timeseries.label_lease_ms = 3'600'000;
}

// The cluster version rises under running senders, and older commands come late.
void SenderUpgrades(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("senders", cluster, load, plan);
  load->upgrade = true;
  load->held_back = 0.2;
  load->held_back_mean = 300 * kMillisecond;
  load->settings = {{"senders.hosts", 1}, {"senders.deletions", 0}};
}

// Late points come between the pages of a query.
void LatePoints(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("senders", cluster, load, plan);
  cluster->front.timeseries.page_steps = 1;
  load->settings = {{"senders.hosts", 1}, {"senders.late", 5}, {"senders.deletions", 0}};
}

// Samples pass through the journal, whose handovers are late and interrupted.
void CollectionHandovers(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                         FaultPlan* plan) {
  Only("samples", cluster, load, plan);
  cluster->front.timeseries.metric_series_max = 100;
  cluster->front.timeseries.known_series_bytes = 1 << 20;
  load->settings = {{"samples.hosts", 4},  {"samples.repeats", 2},   {"samples.kills", 1},
                    {"samples.delays", 2}, {"samples.snapshots", 0}, {"samples.deletions", 0},
                    {"samples.backups", 0}};
  plan->splits = plan->transfers = true;
}

void SampleSnapshots(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                     FaultPlan* plan) {
  CollectionHandovers(cluster, load, plan);
  load->settings["samples.snapshots"] = 1;
  load->subscribers = 0.4;
}

void SampleBackups(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  CollectionHandovers(cluster, load, plan);
  load->settings["samples.backups"] = load->settings["samples.deletions"] = 2;
}

void SampleDeletions(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                     FaultPlan* plan) {
  CollectionHandovers(cluster, load, plan);
  load->settings["samples.deletions"] = 2;
  load->settings["samples.delays"] = load->settings["samples.kills"] = 3;
  cluster->front.timeseries.index_page_series = 2;
}

// Subscribers replay deletions over their snapshots.
void SampleReplays(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  SampleSnapshots(cluster, load, plan);
  load->settings["samples.deletions"] = 2;
}

// Deletions of one series overlap.
void SampleErasures(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  CollectionHandovers(cluster, load, plan);
  load->settings["samples.hosts"] = load->settings["samples.deletions"] = 2;
  load->settings["samples.delays"] = 3;
}

// Polls meet the locks of commits over two ranges whose clocks differ.
void Tenants(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("tenants", cluster, load, plan);
  cluster->link.delay_min = 2 * kMillisecond;
  load->settings = {{"tenants.creations", 3}};
  load->clock_offset_max = 100 * kMillisecond;
  plan->splits = plan->transfers = true;
}

// Deletions take short steps among the locks of commits, over ranges whose clocks differ.
void IntervalSteps(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("intervals", cluster, load, plan);
  cluster->link.delay_min = 2 * kMillisecond;
  cluster->store.scan_passes_max = 1;
  load->settings = {{"intervals.commits", 6}, {"intervals.deletions", 2}};
  load->clients = 3;
  load->repeated = load->snapshots = 0.5;
  load->clock_offset_max = 100 * kMillisecond;
  plan->splits = plan->transfers = true;
}

// Sets stand behind splits that wait for a distant quorum.
void EarlySplits(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("async", cluster, load, plan);
  cluster->link.delay_min = 5 * kMillisecond;
  load->burst_interval_mean = 30 * kMillisecond;
  load->settings = {{"async.splits", 2}, {"async.cuts", 0}};
  plan->splits = plan->merges = true;
}

// A leader with a small window answers while it is cut off.
void LeaderOnlyLosses(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                      FaultPlan* plan) {
  Only("async", cluster, load, plan);
  cluster->store.async_window_bytes = 256;
  load->settings = {{"async.cuts", 3}, {"async.ids", 0}, {"async.commits", 0}};
}

// The power fails while a leader's log is being synced.
void EarlyCrashes(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("async", cluster, load, plan);
  cluster->link.delay_min = 10 * kMillisecond;
  load->settings = {{"async.ids", 0}, {"async.commits", 0}};
  plan->power_losses = true;
}

// The named settings of a keyspace's clients are at their highest, and the others at their lowest.
void KeyspaceWith(std::initializer_list<const char*> raised, ClusterOptions* cluster,
                  sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("keyspace", cluster, load, plan);
  const std::string prefix = "keyspace.";
  for (const char* name : {"writes", "ranges", "lists", "streams", "compactions", "watches",
                           "leases", "dumps", "neighbours", "deaths", "late", "cuts"}) {
    load->settings[prefix + name] = 0;
  }
  for (const char* name : raised) load->settings[prefix + name] = INT64_MAX;
}

void KeyspaceReads(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  KeyspaceWith({"ranges", "lists"}, cluster, load, plan);
}

// Sweeps overtake the reads that come late from members that lag.
void KeyspaceSweeps(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  KeyspaceWith({"ranges", "lists", "compactions", "watches", "late"}, cluster, load, plan);
  plan->one_way_cuts = true;
}

void KeyspaceHolds(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  KeyspaceWith({"compactions"}, cluster, load, plan);
  load->snapshots = 1;
}

// The feeds of followers lag behind what their nodes answer.
void KeyspaceWatches(ClusterOptions* cluster, sim::collections::LoadOptions* load,
                     FaultPlan* plan) {
  KeyspaceWith({"watches", "late"}, cluster, load, plan);
  cluster->stores = 4;
  plan->isolations = plan->slow_disks = true;
}

void KeyspaceDeaths(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  KeyspaceWith({"deaths"}, cluster, load, plan);
}

// A leader is cut off just before a lease runs out.
void KeyspaceLeases(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  KeyspaceWith({"leases", "cuts"}, cluster, load, plan);
}

// Each slice changes one key and takes long, so reads and crashes meet unfinished commands.
void KeyspaceSlices(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  KeyspaceWith({"keys", "leased", "ranges", "leases", "deaths"}, cluster, load, plan);
  cluster->store.slice_rows = 1;
  cluster->store.flush_bytes = 512;
  cluster->speed.job_wait_mean = 3 * kMillisecond;
  cluster->speed.flush_mean = 2 * kMillisecond;
}

void KeyspaceUsers(ClusterOptions* cluster, sim::collections::LoadOptions* load, FaultPlan* plan) {
  Only("users", cluster, load, plan);
}

constexpr CollectionFocus kCollectionFocuses[] = {
    {"bulk-crashes", BlobCrashes},
    {"bulk-snapshots", BlobSnapshots},
    {"flips", Flips},
    {"late-pieces", LatePieces},
    {"dying-collectors", DyingCollectors},
    {"log-splits", LogSplits},
    {"log-packs", LogPacks},
    {"log-orders", LogOrders},
    {"log-starts", LogStarts},
    {"log-debts", LogDebts},
    {"lock-queues", LockQueues},
    {"groups", Groups},
    {"poison", Poison},
    {"roll-ups", RollUps},
    {"senders", Senders},
    {"short-label-leases", ShortLabelLeases},
    {"long-label-leases", LongLabelLeases},
    {"falls", FallingTotals},
    {"sender-upgrades", SenderUpgrades},
    {"late-points", LatePoints},
    {"handovers", CollectionHandovers},
    {"sample-snapshots", SampleSnapshots},
    {"sample-backups", SampleBackups},
    {"sample-deletions", SampleDeletions},
    {"sample-replays", SampleReplays},
    {"sample-erasures", SampleErasures},
    {"tenants", Tenants},
    {"intervals", IntervalSteps},
    {"early-splits", EarlySplits},
    {"early-losses", LeaderOnlyLosses},
    {"early-crashes", EarlyCrashes},
    {"keyspace-reads", KeyspaceReads},
    {"keyspace-sweeps", KeyspaceSweeps},
    {"keyspace-holds", KeyspaceHolds},
    {"keyspace-watches", KeyspaceWatches},
    {"keyspace-deaths", KeyspaceDeaths},
    {"keyspace-leases", KeyspaceLeases},
    {"keyspace-slices", KeyspaceSlices},
    {"keyspace-users", KeyspaceUsers},
};

}  // namespace

const CollectionFocus* FindCollectionFocus(const std::string& name) {
  for (const CollectionFocus& focus : kCollectionFocuses) {
    if (name == focus.name) return &focus;
  }
  return nullptr;
}

}  // namespace rasputin::mutants
