// See replica_reports.h.

#include "range/review/replica_reports.h"

#include <algorithm>
#include <utility>

#include "range/types/descriptor.h"
#include "range/types/health.h"

namespace rasputin::range {
namespace {

// A member that cannot write has stopped following if it lacks more entries.
constexpr uint64_t kUnableLagMax = 256;

}  // namespace

ReplicaStatus StatusOf(const Replica& replica, const ClockReading& now) {
  ReplicaStatus status;
  status.descriptor = replica.descriptor();
  status.replica = replica.self();
  status.applied = replica.applied();
  status.halted = replica.halt() != nullptr;
  status.stuck = replica.halt() != nullptr && !replica.halt()->outvoted;
  status.leader_store = replica.state().LeaderStore();
  status.approximate_bytes = replica.load().size_bytes;
  status.versions = replica.SummarizeVersions();
  if (!replica.started()) return status;
  const consensus::Core& core = replica.group().core();
  status.role = core.role();
  status.term = core.term();
  status.committed = core.commit_index();
  status.last = core.last_index();
  status.serving = core.IsEstablishedLeader(now);
  status.members = core.ListProgress(now);
  if (!core.LeaseEnd().EndedForHolder(now)) {
    status.lease_left = core.LeaseEnd().boot - now.boot;
  }
  return status;
}

std::vector<LedRange> ListLedRanges(const ReplicaTable& replicas, const ClockReading& now) {
  std::vector<LedRange> led;
  for (const auto& [range, replica] : replicas.all()) {
    if (!replica->started()) continue;
    const consensus::Core& core = replica->group().core();
    if (!core.IsEstablishedLeader(now)) continue;
    LedRange one;
    one.range = range;
    one.approximate_bytes = replica->load().size_bytes;
    for (const consensus::MemberProgress& member : core.ListProgress(now)) {
      if (!member.needs_snapshot) continue;
      const auto* lagging = FindReplica(replica->descriptor(), member.id);
      if (lagging != nullptr) one.lagging.emplace_back(lagging->store_id());
    }
    led.push_back(std::move(one));
  }
  return led;
}

Census CensusOf(const ReplicaTable& replicas, const ClockReading& now) {
  Census census;
  const VersionClock& clock = *replicas.context().versions;
  census.unconfirmed_jump_ms = clock.UnconfirmedJumpUs() / 1000;
  for (const auto& [range, replica] : replicas.all()) {
    const bool leads = replica->started() && replica->group().core().IsEstablishedLeader(now);
    // A range in the future must not look mended while it has no leader, as during a restart.
    if (const uint64_t floor = replica->scope().floor;
        leads ? floor > clock.Limit() : clock.IsInFuture(floor)) {
      census.ahead_range_ids.push_back(range.value());
      census.ahead_ms = std::max(census.ahead_ms, (floor - clock.Now()) >> 16);
    }
    if (!leads) {
      census.other_range_ids.push_back(range.value());
      continue;
    }
    census.led_range_ids.push_back(range.value());
    const RangeDescriptor& descriptor = replica->descriptor();
    census.led_ranges.push_back(&descriptor);
    if (!descriptor.vacant()) {
      Census::Collection& collection = census.collections[descriptor.collection_id()];
      ++collection.ranges;
      collection.size_bytes += replica->load().size_bytes;
      if (!replica->load().KnowsSize()) ++collection.unsized_ranges;
    }
    for (const consensus::MemberProgress& member : replica->group().core().ListProgress(now)) {
      const auto* found = FindReplica(descriptor, member.id);
      if (found == nullptr || member.id == replica->self()) continue;
      // Without support it adds nothing to the lease, so it cannot make up for another member.
      if (member.needs_snapshot || !member.supported ||
          (replicas.context().health.OfPeer(StoreId(found->store_id())).fitness ==
               Fitness::kUnable &&
           member.match.value() + kUnableLagMax < replica->applied().value())) {
        census.lagging.push_back({range.value(), found->store_id()});
      }
    }
    if (const uint64_t waiting = replica->lock_waits().size(); waiting > 0) {
      census.lock_queues.push_back({range.value(), descriptor.collection_id(), waiting});
    }
  }
  for (const auto& [key, damage] : replicas.damaged().values()) {
    ++(damage.lost ? census.lost_values : census.damaged_values);
  }
  return census;
}

ReplicaCounts CountsOf(const ReplicaTable& replicas, const ClockReading& now) {
  ReplicaCounts counts;
  counts.replicas = replicas.all().size();
  for (const auto& [range, replica] : replicas.all()) {
    if (replica->started() && replica->group().core().IsEstablishedLeader(now)) ++counts.serving;
  }
  return counts;
}

}  // namespace rasputin::range
