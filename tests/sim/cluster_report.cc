// See cluster_report.h.

#include "tests/sim/cluster_report.h"

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/state_hash.h"
#include "kv/range_state/range_snapshot.h"
#include "range/types/descriptor.h"

namespace rasputin::sim {

namespace {

// Several times what the load of a run explains.
constexpr double kTurnsPerSecondMax = 4000;

range::StoreId StoreIdOf(int node) { return range::StoreId(static_cast<uint64_t>(node) + 1); }

}  // namespace

bool ReplicasAgree(Cluster* cluster, Report* report) {
  report->strays = 0;
  for (const auto& [range, descriptor] : cluster->KnownRanges()) {
    std::optional<uint64_t> hash;
    for (int i = 0; i < cluster->stores(); ++i) {
      if (cluster->node(i).retired()) continue;
      const bool member = range::FindStore(descriptor, StoreIdOf(i)) != nullptr;
      const range::ReplicaStatus* found = nullptr;
      const std::vector<range::ReplicaStatus> replicas = cluster->node(i).ListReplicas();
      for (const range::ReplicaStatus& replica : replicas) {
        if (replica.descriptor.range_id() == range.value()) found = &replica;
      }
      if (!member) {
        if (found != nullptr) ++report->strays;
        continue;
      }
      if (found == nullptr || found->descriptor.generation() != descriptor.generation()) {
        return false;
      }
      uint64_t own = 0;
      for (const kv::KeySpan& span :
           kv::SpansOf({range.value(), descriptor.start_key(), descriptor.end_key()})) {
        own = own * 31 + *kv::StateHash(cluster->node(i).engine(), span.begin, span.end);
      }
      if (hash.value_or(own) != own) return false;
      hash = own;
    }
  }
  return true;
}

void JudgeTurns(Cluster* cluster, uint64_t explained) {
  for (int i = 0; i < cluster->stores(); ++i) {
    const double turns = static_cast<double>(cluster->node(i).counters().turns);
    const double seconds = static_cast<double>(cluster->scheduler().now()) / 1e9;
    if (turns < kTurnsPerSecondMax * seconds + static_cast<double>(explained)) continue;
    cluster->checkers().Report(
        "Idle Cost", absl::StrCat("store ", i + 1, " took ", turns / seconds, " turns per second"));
  }
}

void CountCluster(Cluster* cluster, Report* report) {
  const Checkers::Counters& counters = cluster->checkers().counters();
  report->violation = cluster->checkers().violation();
  for (int i = 0; i < cluster->stores(); ++i) cluster->node(i).HashRows();
  report->hash = cluster->scheduler().hash();
  report->stores = cluster->stores();
  report->simulated = cluster->scheduler().now();
  report->events = cluster->scheduler().events_run();
  report->elections = counters.elections;
  report->abdications = counters.abdications;
  report->releases = counters.releases;
  report->pulls = counters.pulls;
  report->transfers = counters.transfers_started;
  report->messages = cluster->network().stats().sent;
  report->messages_lost = cluster->network().stats().lost + cluster->network().stats().cut;
  report->process_failures = cluster->process_failures();
  for (int i = 0; i < cluster->stores(); ++i) {
    const Node::Counters& node = cluster->node(i).counters();
    const range::StoreCounters store = cluster->node(i).store_counters();
    report->snapshots_begun += store.snapshots_begun;
    report->snapshots_installed += store.snapshots_installed;
    report->replicas_removed += store.replicas_removed;
    report->kills += node.kills;
    report->power_losses += node.power_losses;
    report->torn_tails += node.torn_tails;
    report->pauses += node.pauses;
    report->disk_errors += node.disk_errors;
    report->looks_for_space += node.looks_for_space;
    report->engine_stalls += node.engine_stalls;
    report->engine_failures += node.engine_failures;
    const range::DelayedReaders::Counters& jobs = cluster->node(i).readers().counters();
    cluster->coverage().Hit(Situation::kJobOvertaken, jobs.overtaken);
    cluster->coverage().Hit(Situation::kJobStalled, node.jobs_stalled);
    cluster->coverage().Hit(Situation::kDiedWithAJob, jobs.dropped);
    cluster->coverage().Hit(Situation::kTornTailAtARestart, node.torn_tails);
    cluster->coverage().Hit(Situation::kDiedWhileWriting, node.kills_during_write);
    cluster->coverage().Hit(Situation::kStoppedByItsDisk, node.disk_errors + node.engine_failures);
  }
  report->situations = cluster->coverage().counts();
}

}  // namespace rasputin::sim
