// See leader_lease.h.

#include "consensus/core/leader_lease.h"

#include <glog/logging.h>

#include <algorithm>
#include <vector>

#include "absl/container/inlined_vector.h"

namespace rasputin::consensus {
namespace {

// Returns, for each clock, the latest instant that the ends of a majority reach. Unlike two calls
// of QuorumValue, it looks each voter up once.
template <typename EndOf>
DualInstant MajorityEnd(const std::vector<Member>& voters, const EndOf& end_of) {
  CHECK(!voters.empty()) << "a configuration without voters has no quorum";
  absl::InlinedVector<Instant, 8> boot(voters.size());
  absl::InlinedVector<Instant, 8> raw(voters.size());
  for (size_t i = 0; i < voters.size(); ++i) {
    const DualInstant end = end_of(voters[i]);
    boot[i] = end.boot;
    raw[i] = end.raw;
  }
  std::sort(boot.begin(), boot.end());
  std::sort(raw.begin(), raw.end());
  const size_t middle = (voters.size() - 1) / 2;
  return {boot[middle], raw[middle]};
}

}  // namespace

void LeaderLease::Begin(bool is_kept) {
  CHECK(!is_kept || had_lease_) << "[H-12] keeps a lease that it never had";
  Invalidate();
  leader_since_ = state_->now.boot;
  had_lease_ = is_kept;
}

DualInstant LeaderLease::EndOver(const Configuration& configuration, bool held) const {
  if (state_->role != Role::kLeader) return {Instant::min(), Instant::min()};
  const auto until = [this, held](const Member& member) -> DualInstant {
    const DualInstant never{Instant::min(), Instant::min()};
    const ReplicaId id = member.replica;
    const StoreId store = id == state_->options.self ? state_->options.self_store : member.store;
    const Support support =
        held ? state_->leases->HeldSupportFrom(store) : state_->leases->SupportFrom(store);
    if (id == state_->options.self) return support.until;
    const Progress* progress = replicator_->Find(id);
    if (progress == nullptr) return never;
    const Epoch bound = progress->bound_epoch;
    // At the very epoch of the binding: support for another epoch says nothing about it.
    if (!bound.IsSet() || bound != support.epoch) return never;
    return support.until;
  };
  const DualInstant incoming = MajorityEnd(configuration.voters, until);
  if (!configuration.IsJoint()) return incoming;
  const DualInstant outgoing = MajorityEnd(configuration.outgoing, until);
  return {std::min(incoming.boot, outgoing.boot), std::min(incoming.raw, outgoing.raw)};
}

DualInstant LeaderLease::End() const {
  if (state_->role != Role::kLeader) return {Instant::min(), Instant::min()};
  if (const uint64_t revision = state_->leases->Revision(); revision != lease_revision_) {
    lease_end_ = EndOver(state_->configuration, /*held=*/false);
    lease_revision_ = revision;
  }
  CHECK(!state_->options.verifies_caches ||
        lease_end_ == EndOver(state_->configuration, /*held=*/false))
      << "[H-6] the cached end of the lease is stale; range " << state_->options.range;
  return lease_end_;
}

bool LeaderLease::IsValid(const ClockReading& now) const {
  return state_->role == Role::kLeader && !End().EndedForHolder(now);
}

bool LeaderLease::IsHeld(const ClockReading& now) const {
  return IsValid(now) || !EndOver(state_->configuration, /*held=*/true).EndedForHolder(now);
}

bool LeaderLease::IsServingLeader(const ClockReading& now) const {
  if (state_->role != Role::kLeader || state_->damaged) return false;
  if (IsHeld(now)) return true;
  return !had_lease_ && now.boot < leader_since_ + state_->options.lease_duration;
}

std::optional<AbdicationReason> LeaderLease::Check() {
  if (IsHeld(state_->now)) {
    if (!had_lease_) state_->Emit(EventType::kLeaseAcquired);
    had_lease_ = true;
  } else if (!had_lease_) {
    if (state_->now.boot >= leader_since_ + state_->options.lease_duration) {
      return AbdicationReason::kNoFirstLease;
    }
  } else {
    state_->Emit(EventType::kLeaseEnded);
    return AbdicationReason::kLeaseEnded;
  }
  return std::nullopt;
}

Instant LeaderLease::NextDeadline() const {
  if (!had_lease_) return leader_since_ + state_->options.lease_duration;
  if (!state_->options.watches_lease_end) return Instant::max();
  const DualInstant end = EndOver(state_->configuration, /*held=*/true);
  if (end.EndedForHolder(state_->now)) return state_->now.boot;
  return state_->now.boot + std::min(end.boot - state_->now.boot, end.raw - state_->now.raw);
}

}  // namespace rasputin::consensus
