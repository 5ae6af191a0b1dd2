// See lease_handover.h.

#include "range/leases/lease_handover.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/replica/replica.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

bool IsOnlyVoter(const consensus::Core& leader) {
  return leader.configuration().voters.size() == 1 && !leader.configuration().IsJoint();
}

}  // namespace

LeaseHandover::LeaseHandover(consensus::Duration lease_duration,
                             const consensus::lease::LeaseTable* leases, ReplicaTable* replicas)
    : lease_duration_(lease_duration), leases_(leases), replicas_(replicas) {}

absl::Status LeaseHandover::TransferLease(const ClockReading& now, RangeId range, StoreId target) {
  Replica* replica = replicas_->Find(range);
  if (replica == nullptr || !replica->started()) {
    return absl::NotFoundError(
        absl::StrCat("this store holds no replica of range ", range.value()));
  }
  consensus::Core& core = replica->group().core();
  if (core.role() != consensus::Role::kLeader) {
    return absl::FailedPreconditionError(
        absl::StrCat("this store does not lead range ", range.value()));
  }
  if (target == replicas_->store()) return absl::OkStatus();
  for (const consensus::Member& member : core.configuration().voters) {
    if (member.store != target) continue;
    // Otherwise the range would wait a whole lease duration for a target that does not answer.
    if (leases_->HeldSupportFrom(target).until.EndedForHolder(now)) {
      return absl::FailedPreconditionError(absl::StrCat(
          "store ", target.value(), " cannot be reached by the leader (store ",
          replicas_->store().value(), "): nothing was changed; start it, or choose another store"));
    }
    const Health& health = replicas_->context().health;
    if (const Fitness fitness = health.OfPeer(target).fitness;
        IsSick(fitness) && fitness > health.own.fitness) {
      return absl::FailedPreconditionError(
          absl::StrCat("store ", target.value(),
                       " is sick and would hand the range back: nothing was changed; "
                       "see `rasputin doctor`, or choose another store"));
    }
    if (!core.TransferLeadership(now, member.replica)) {
      return absl::FailedPreconditionError(
          "a handover of this range to another store is under way already; retry when it has "
          "ended");
    }
    replicas_->Wake(replica);
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat("store ", target.value(), " holds no voting replica of range ", range.value()));
}

void LeaseHandover::BeginShutdown(const ClockReading& now) {
  stopping_ = true;
  abdicate_at_ = now.boot + lease_duration_;
  size_t rotation = 0;
  for (auto& [range, replica] : replicas_->all()) {
    if (!replicas_->Leads(range)) continue;
    consensus::Core& core = replica->group().core();
    if (IsOnlyVoter(core)) continue;
    const std::vector<consensus::Member>& voters = core.configuration().voters;
    bool handed = false;
    // The first round leaves out the sick.
    for (size_t i = 0; i < 2 * voters.size() && !handed; ++i) {
      const consensus::Member& target = voters[(rotation + i) % voters.size()];
      if (i < voters.size() && IsSick(replicas_->context().health.OfPeer(target.store).fitness))
        continue;
      handed = target.replica != replica->self() && core.TransferLeadership(now, target.replica);
    }
    ++rotation;
    // Leader-only writes get the time until AbdicateIfDue to reach a quorum.
    if (!handed && replica->proposer().LeaderOnlySince() == Instant::max()) core.Abdicate(now);
    replicas_->Wake(replica.get());
  }
}

void LeaseHandover::AbdicateIfDue(const ClockReading& now) {
  const bool late = now.boot >= abdicate_at_;
  if (!late && !closed_) return;
  if (late) abdicate_at_ = Instant::max();
  for (auto& [range, replica] : replicas_->all()) {
    if (!replicas_->Leads(range)) continue;
    consensus::Core& core = replica->group().core();
    const bool due =
        IsOnlyVoter(core) ? closed_ && core.applied_index() == core.last_index() : late;
    if (!due) continue;
    core.Abdicate(now);
    replicas_->Wake(replica.get());
  }
}

bool LeaseHandover::IsUnderWay() const {
  return std::any_of(replicas_->all().begin(), replicas_->all().end(), [this](const auto& entry) {
    return replicas_->Leads(entry.first) && IsOnlyVoter(entry.second->group().core()) == closed_;
  });
}

}  // namespace rasputin::range
