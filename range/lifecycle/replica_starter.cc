// See replica_starter.h.

#include "range/lifecycle/replica_starter.h"

#include <algorithm>
#include <utility>

#include "range/changes/change_server.h"

namespace rasputin::range {
namespace {

using consensus::HardState;
using consensus::Message;
using consensus::Term;
using consensus::log::Lsn;
using consensus::log::RangeAppend;

}  // namespace

ReplicaStarter::ReplicaStarter(const StoreOptions* options, consensus::log::SharedLog* log,
                               ReplicaTable* replicas, Outbox* outbox, MergeWaits* merge_waits,
                               UnknownRanges* unknown)
    : options_(options),
      log_(log),
      replicas_(replicas),
      outbox_(outbox),
      merge_waits_(merge_waits),
      unknown_(unknown) {
  replicas_->OnDrop([this](Replica* replica) { pending_.erase(replica->range()); });
}

// An orphan with a log start was made here by an applied split, so its parent's log is committed up
// to that split. Counter-example without this: the engine forgets the split, the other members
// truncate their logs past it, and the parent catches up by a snapshot. The child's state is then
// lost, with the entries that this store acknowledged on top of it.
absl::Status ReplicaStarter::Restart(const ClockReading& now, Replica* replica,
                                     const HardState& hard_state) {
  absl::StatusOr<consensus::Index> committed = consensus::Index();
  // This runs for every replayed split, so it must not build a list of all orphans.
  const auto is_child = [this](RangeId orphan) {
    return log_->Start(orphan).index.value() >= kFirstIndex;
  };
  const bool any = std::any_of(orphans_.begin(), orphans_.end(),
                               [&](const auto& entry) { return is_child(entry.first); });
  if (any) {
    committed = replica->applier().LastSplitInto(
        [&](RangeId child) { return orphans_.count(child) != 0 && is_child(child); });
  }
  if (!committed.ok()) return committed.status();
  // A restarted replica may have led term 1 and lost entries of it, so it must not lead it again.
  replica->Start(GroupOptions(), hard_state, /*leads_first_term=*/false, now, *committed);
  replicas_->Wake(replica);
  merge_waits_->OnProgress(replica->range());
  return absl::OkStatus();
}

// The child begins in term 1, with its vote given to the member that the command names [H-15].
absl::StatusOr<bool> ReplicaStarter::CreateChild(const ClockReading& now, SplitEffect split) {
  const RangeId range(split.right.range_id());
  unknown_->Forget(range);
  kv::AppliedState applied;
  applied.index = kFirstIndex;
  applied.term = kFirstTerm;
  applied.version_floor = split.version_floor;
  Replica* child = replicas_->Add(std::move(split.right), applied);
  child->made_at = child->applied();
  if (!child->scope().window->empty()) {
    replicas_->context().changes->OnSplit(RangeId(split.left.range_id()), &child->state());
  }
  Pending pending;
  pending.hard_state.term = Term(kFirstTerm);
  pending.hard_state.vote = split.child_leader;
  pending.leads_first_term = split.proposed_here;
  if (auto orphan = orphans_.find(range); orphan != orphans_.end()) {
    const bool has_start = log_->Start(range).index.value() >= kFirstIndex;
    const HardState hard_state = orphan->second;
    orphans_.erase(orphan);
    if (has_start) {
      if (absl::Status status = Restart(now, child, hard_state); !status.ok()) return status;
      return true;
    }
    // The crash came between the two records of its creation.
    pending.leads_first_term = false;
    // The record may also stem from an abandoned snapshot. In term 1 such a record has no vote, and
    // keeping it would let the child vote a second time in that term.
    if (hard_state.term > Term(kFirstTerm) || hard_state.vote.IsSet()) {
      pending.hard_state = hard_state;
    }
  }
  while (!new_children_.empty() && new_children_.front().first <= now.boot)
    new_children_.pop_front();
  new_children_.emplace_back(now.boot + options_->lease_duration, range);
  LogCreation(range, applied, std::move(pending));
  return false;
}

bool ReplicaStarter::IsNewChild(const ClockReading& now, RangeId range) const {
  return std::any_of(new_children_.begin(), new_children_.end(), [&](const auto& child) {
    return child.second == range && now.boot < child.first;
  });
}

consensus::CoreOptions ReplicaStarter::GroupOptions() const {
  consensus::CoreOptions core;
  core.lease_duration = options_->lease_duration;
  core.election_delay_min = options_->lease_duration / 8;
  core.election_delay_max = options_->lease_duration / 2;
  core.retry_interval = options_->lease_duration / 10;
  core.max_inflight_bytes = options_->in_flight_bytes_max;
  core.max_uncommitted_bytes = options_->uncommitted_bytes_max;
  core.max_append_bytes = options_->append_bytes_max;
  core.verifies_caches = options_->verifies_group_caches;
  core.seed = options_->seed;
  core.watches_lease_end = false;  // See LeaseWatcher::WakeEndedLeases.
  return core;
}

Replica* ReplicaStarter::CreateFromSnapshot(const RangeDescriptor& descriptor,
                                            const kv::AppliedState& applied,
                                            const HardState& hard_state, Message ack) {
  const RangeId range(descriptor.range_id());
  orphans_.erase(range);
  unknown_->Forget(range);
  Replica* replica = replicas_->Add(descriptor, applied);
  Pending pending;
  pending.hard_state = hard_state;
  pending.snapshot_ack = std::move(ack);
  LogCreation(range, applied, std::move(pending));
  return replica;
}

void ReplicaStarter::LogCreation(RangeId range, const kv::AppliedState& applied, Pending pending) {
  RangeAppend append;
  append.range = range;
  append.hard_state = pending.hard_state;
  append.log_start = {Term(applied.term), consensus::Index(applied.index)};
  pending.lsn = log_->Append({std::move(append)});
  pending_.emplace(range, std::move(pending));
}

std::optional<RangeId> ReplicaStarter::StartNext(const ClockReading& now, Lsn durable,
                                                 RangeId from) {
  for (auto it = pending_.lower_bound(from); it != pending_.end(); ++it) {
    const RangeId range = it->first;
    Pending& pending = it->second;
    if (pending.lsn > durable) continue;
    Replica* replica = replicas_->Find(range);
    replica->Start(GroupOptions(), pending.hard_state, pending.leads_first_term, now);
    if (pending.snapshot_ack.has_value()) outbox_->Post(*std::move(pending.snapshot_ack));
    pending_.erase(it);
    replicas_->Wake(replica);
    merge_waits_->OnProgress(range);
    return range;
  }
  return std::nullopt;
}

}  // namespace rasputin::range
