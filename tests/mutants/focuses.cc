// See focuses.h.

#include "tests/mutants/focuses.h"

#include <chrono>

#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/transactions/load_options.h"

namespace rasputin::mutants {
namespace {

using sim::ClusterOptions;
using sim::FaultPlan;
using sim::kMillisecond;
using sim::transactions::LoadOptions;
using std::chrono::milliseconds;

// Each focus begins with three stores that have neither faults nor load, which keeps seeds cheap.
void Calm(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  cluster->stores = cluster->replicas = 3;
  cluster->spares = 0;
  cluster->placement = cluster->autopilot.enabled = cluster->encode = cluster->split_frames = false;
  cluster->link = {};
  cluster->fair = {};
  cluster->store.changes = {};
  cluster->front.transactions.parallel_attempts = 1;
  *load = {};
  load->subscribers = 0;
  load->repeated = load->expiring = 0;
  *plan = {};
}

void HoldBack(double share, int mean_ms, LoadOptions* load) {
  load->held_back = share;
  load->held_back_mean = mean_ms * kMillisecond;
}

// Impatient lock resolvers race with slow coordinators.
void LockResolvers(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->store.lock_stale_if_awaited = cluster->store.lock_stale_after = milliseconds(5);
  cluster->front.transactions.lock_resolver_patience = milliseconds(1);
  cluster->front.transactions.end_delay = milliseconds(0);
  load->mix.mixes = 1;
  load->clients = 1;
  load->actions = 8;
  HoldBack(0.5, 20, load);
}

// A vote is lost, a lock resolver commits, and the range forgets the vote before it is asked again.
void LostVotes(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  LockResolvers(cluster, load, plan);
  cluster->front.transactions.crowded_sequences = 1024;
  cluster->front.attempt_wait = milliseconds(150);
  cluster->link.loss = 0.05;
  load->mix = {};
  load->mix.receipts = load->mix.payments = load->mix.appends = 1;
  load->clients = 3;
  load->held_back = 0;
}

// A coordinator gives its prepares up while a lock resolver sees all their votes.
void ShortAttempts(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  LockResolvers(cluster, load, plan);
  cluster->front.transactions.attempt_duration = milliseconds(60);
  load->mix.payments = 1;
}

// A node has memory for the values of one job, so the others drop theirs.
void LittleMemory(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  LockResolvers(cluster, load, plan);
  cluster->front.transactions.value_bytes_max = 1;
  cluster->front.transactions.free_value_bytes = 0;
  load->mix.payments = load->mix.sums = 1;
  load->clients = 3;
}

// Each write goes to two nodes.
void Repeats(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.payments = load->mix.mixes = 1;
  load->repeated = 1;
}

// A client's next write overtakes the resolve of its commit, and acknowledges the answer.
void LateResolves(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.receipts = load->mix.payments = load->mix.writes = 1;
  load->clients = 1;
  load->actions = 20;
  HoldBack(0.3, 50, load);
}

// Gets and sets meet locks that last long, in ranges whose clocks differ.
void Locks(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.skews = load->mix.mixes = load->mix.writes = load->mix.gets = 1;
  load->actions = 6;
  load->clock_offset_max = 20 * kMillisecond;
  HoldBack(0.3, 5, load);
}

// Rows expire between two votes, and between two reads under a clock that steps back.
void Expiry(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Locks(cluster, load, plan);
  load->mix.skews = 0;
  load->mix.gets = 4;
  load->expiring = 1;
  load->ttl_mean = 20 * kMillisecond;
  load->clock_step_interval_mean = 5 * kMillisecond;
  plan->wall_steps = true;
}

// A row expires under a read lock, and a range with a slow clock then votes below that version.
void LateVotes(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Expiry(cluster, load, plan);
  load->groups = 2;
  load->ttl_mean = 10 * kMillisecond;
  load->clock_offset_max = 100 * kMillisecond;
  load->mix.mixes = 2;
  load->actions = 12;
  HoldBack(0.5, 10, load);
  plan->wall_steps = false;
}

// Keys come and go between the reads of a transaction.
void SlowReads(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->front.transactions.lock_free_attempts = 3;
  load->mix.writes = 3;
  load->mix.sums = 1;
  load->actions = 12;
  load->clock_offset_max = 2 * kMillisecond;
  HoldBack(0.5, 5, load);
}

// Snapshots begin while acknowledged transactions still have locks.
void Snapshots(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Locks(cluster, load, plan);
  load->mix = {};
  load->mix.mixes = load->mix.snapshots = 2;
  load->mix.old_reads = 1;
  load->clock_offset_max = 100 * kMillisecond;
  HoldBack(0.5, 20, load);
}

// Rows move between ranges while a scan goes through them.
void MovingRows(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.intervals = 1;
  load->mix.payments = load->mix.tokens = 1;
  load->actions = 12;
  HoldBack(0.3, 10, load);
}

// A range is read at the version of a fast clock, and then gets a leader with a slow one.
void Handovers(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.writes = load->mix.old_reads = 1;
  load->clients = 1;
  load->burst_interval_mean = 40 * kMillisecond;
  load->clock_offset_max = 400 * kMillisecond;
  plan->transfers = true;
  plan->operator_interval_mean = 50 * kMillisecond;
}

// A get sees a write whose own answer still waits, and its client then writes elsewhere.
void RealTimeOrder(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.writes = load->mix.gets = 1;
  load->clock_offset_max = 20 * kMillisecond;
  load->real_time_order = true;
}

// Only a changing retention keeps history, and garbage is deleted soon.
void Retention(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->store.sweep_interval = milliseconds(20);
  load->mix.writes = load->mix.old_reads = 1;
  load->retention = true;
}

// Two subscribers take one name from each other.
void NamedStreams(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.writes = 1;
  load->retention = load->named = true;
}

void EndedHolds(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.writes = load->mix.old_reads = 1;
  load->subscribers = 1;
  load->ends_holds = true;
}

// Subscribers fall out of a tiny ring, and get one change in each response.
void Streams(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Locks(cluster, load, plan);
  cluster->store.changes.ring_bytes = 256;
  cluster->front.subscriptions.response_bytes = cluster->front.subscriptions.response_bytes_max = 1;
  load->mix.gets = 0;
  load->actions = 3;
  load->subscribers = 2;
}

// Rows expire under locks, and while subscribers are away.
void ExpiringStreams(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Streams(cluster, load, plan);
  cluster->store.sweep_interval = milliseconds(10);
  load->mix.skews = 0;
  load->burst_interval_mean = 100 * kMillisecond;
  load->expiring = 1;
  load->ttl_mean = 20 * kMillisecond;
  HoldBack(0.3, 20, load);
}

// Ranges split while subscribers lag.
void SplitsInCommits(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->mix.writes = 1;
  load->subscribers = 2;
  HoldBack(0.3, 20, load);
  plan->splits = true;
  plan->operator_interval_mean = 100 * kMillisecond;
}

// Ranges whose clocks differ merge while subscribers lag.
void Merges(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  SplitsInCommits(cluster, load, plan);
  load->retention = true;  // Ranges do not merge while only one of them has the held history.
  load->clock_offset_max = 100 * kMillisecond;
  load->clients = 1;
  load->burst_interval_mean = 50 * kMillisecond;
  plan->merges = plan->transfers = true;
}

// A range splits within a locked interval, and its child is written before the resolve.
void Intervals(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->front.transactions.lock_resolver_patience = milliseconds(1000);
  load->mix.intervals = load->mix.writes = 1;
  load->clients = 2;
  load->clock_offset_max = 400 * kMillisecond;
  HoldBack(0.3, 100, load);
  load->groups = 2;
  plan->splits = plan->merges = plan->transfers = true;
  plan->operator_interval_mean = 20 * kMillisecond;
}

// A lease runs out at a leader that is cut off, while the next leader keeps it alive.
void ClientLeases(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  load->groups = 2;
  load->mix.leases = 1;
  plan->isolations = true;
  plan->interval_mean = 500 * kMillisecond;
  plan->length_mean = 800 * kMillisecond;
}

// Commits change several ranges between the reads of a run.
void Runs(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->front.transactions.summary_reads_min = 1;
  load->mix.runs = 2;
  load->mix.payments = load->mix.mixes = 1;
  load->actions = 6;
  load->clock_offset_max = 20 * kMillisecond;
}

// A token moves there and back within one read of a run.
void AbsentKeys(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->front.transactions.summary_reads_min = 1000;
  cluster->front.transactions.lock_free_attempts = 3;
  load->groups = 2;
  load->mix.runs = 1;
  load->mix.tokens = 2;
  load->actions = 12;
  HoldBack(0.3, 10, load);
}

// Rows expire during a slow run, in ranges that nobody writes meanwhile.
void QuietRuns(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->front.transactions.summary_reads_min = 1;
  cluster->front.transactions.lock_free_attempts = 3;
  load->mix.runs = load->mix.writes = 1;
  load->clients = 1;
  load->burst_interval_mean = 400 * kMillisecond;
  load->actions = 6;
  load->expiring = 1;
  load->ttl_mean = 60 * kMillisecond;
  load->pause_mean = 30 * kMillisecond;
}

// Members build on each other and are repeated, in ranges whose clocks differ.
void Rushes(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  Calm(cluster, load, plan);
  cluster->front.transactions.group_members_max = 256;
  load->mix.rushes = 2;
  load->mix.gets = 1;
  load->clients = 1;
  load->repeated = load->expiring = 0.5;
  load->clock_offset_max = 20 * kMillisecond;
}

// A lock resolver meets the outcome row of a group whose other locks are left.
void FinishedGroups(ClusterOptions* cluster, LoadOptions* load, FaultPlan* plan) {
  LockResolvers(cluster, load, plan);
  load->mix = {};
  load->mix.rushes = 1;
  load->actions = 3;
}

constexpr Focus kFocuses[] = {
    {"finishers", LockResolvers},
    {"lost-votes", LostVotes},
    {"short-attempts", ShortAttempts},
    {"little-memory", LittleMemory},
    {"repeats", Repeats},
    {"locks", Locks},
    {"expiry", Expiry},
    {"late-votes", LateVotes},
    {"slow-reads", SlowReads},
    {"snapshots", Snapshots},
    {"moving-rows", MovingRows},
    {"handovers", Handovers},
    {"real-time", RealTimeOrder},
    {"retention", Retention},
    {"ended holds", EndedHolds},
    {"streams", Streams},
    {"names", NamedStreams},
    {"expiring-streams", ExpiringStreams},
    {"splits", SplitsInCommits},
    {"merges", Merges},
    {"intervals", Intervals},
    {"client-leases", ClientLeases},
    {"late-resolves", LateResolves},
    {"runs", Runs},
    {"absent-keys", AbsentKeys},
    {"quiet-runs", QuietRuns},
    {"rushes", Rushes},
    {"finished-groups", FinishedGroups},
};

}  // namespace

const Focus* FindFocus(const std::string& name) {
  for (const Focus& focus : kFocuses) {
    if (name == focus.name) return &focus;
  }
  return nullptr;
}

}  // namespace rasputin::mutants
