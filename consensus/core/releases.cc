// See releases.h.

#include "consensus/core/releases.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::consensus {

void Releases::Begin(Term term, ReplicaId target, const std::map<ReplicaId, StoreId>& former) {
  CHECK(state_->role != Role::kLeader) << "[H-11] releases while it can still serve";
  release_target_ = target;
  release_failures_ = 0;
  pending_releases_.clear();
  for (const auto& [id, store] : former) pending_releases_[id] = {store, term};
  for (const Member& member : state_->others)
    pending_releases_[member.replica] = {member.store, term};
  if (!pending_releases_.empty()) SendReleases(/*all=*/true);
}

void Releases::Clear() {
  pending_releases_.clear();
  release_retry_at_ = Instant::max();
}

void Releases::SendReleases(bool all) {
  bool sent = false;
  for (const auto& [id, release] : pending_releases_) {
    // A store that supports ours no more withdraws by itself; if it supports again, Tick notices.
    const bool alive =
        !state_->leases->HeldSupportFrom(release.store).until.EndedForHolder(state_->now);
    if (!all && !alive && release_failures_ >= 3) continue;
    state_->SendNow({id, release.store}, Release{release.term, release_target_});
    sent = true;
  }
  if (!sent) {
    release_retry_at_ = Instant::max();
    return;
  }
  release_retry_at_ =
      state_->now.boot + state_->options.retry_interval * (1 << std::min(release_failures_, 3));
  ++release_failures_;
}

bool Releases::IsReleasing(bool alive) const {
  return std::any_of(pending_releases_.begin(), pending_releases_.end(), [&](const auto& pending) {
    return !alive ||
           !state_->leases->HeldSupportFrom(pending.second.store).until.EndedForHolder(state_->now);
  });
}

void Releases::Tick() {
  if (pending_releases_.empty()) return;
  if (release_retry_at_ == Instant::max() || state_->now.boot >= release_retry_at_)
    SendReleases(false);
}

void Releases::OnAck(const Message& m, const ReleaseAck& ack) {
  const auto pending = pending_releases_.find(m.from);
  if (pending == pending_releases_.end() || ack.released_term < pending->second.term) {
    return;
  }
  pending_releases_.erase(pending);
  if (pending_releases_.empty()) release_retry_at_ = Instant::max();
}

}  // namespace rasputin::consensus
