// See lease_watcher.h.

#include "range/leases/lease_watcher.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "consensus/lease/timing.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::lease::LeaseUpdate;

constexpr uint8_t kBootPassed = 1;
constexpr uint8_t kRawPassed = 2;

// Returns the bits of PeerLease::passed.
uint8_t Passed(const consensus::DualInstant& until, const ClockReading& now) {
  return (now.boot >= until.boot ? kBootPassed : 0) | (now.raw >= until.raw ? kRawPassed : 0);
}

}  // namespace

LeaseWatcher::LeaseWatcher(consensus::lease::LeaseTable* leases, ReplicaTable* replicas,
                           const ClockReading& now)
    : leases_(leases), replicas_(replicas), last_reading_(now) {}

bool LeaseWatcher::OnUpdates(const ClockReading& now, const std::vector<LeaseUpdate>& updates) {
  std::set<StoreId> touched = {replicas_->store()};
  for (const LeaseUpdate& update : updates) {
    leases_->Apply(update);
    if (update.peer.IsSet()) touched.insert(update.peer);
  }
  bool has_begun = false;
  for (const StoreId store : touched) {
    PeerLease& peer = peers_[store];
    const consensus::Support support = leases_->HeldSupportFrom(store);
    const uint8_t passed = Passed(support.until, now);
    const bool wake_leaders = peer.own_epoch != leases_->OwnEpoch(store) ||
                              peer.supported_epoch != support.epoch || peer.passed != passed;
    const bool wake_bound = peer.lowest_accepted != leases_->LowestAccepted(store);
    has_begun = has_begun || (peer.passed != 0 && passed == 0);
    peer = {support.until, leases_->OwnEpoch(store), support.epoch, leases_->LowestAccepted(store),
            passed};
    if (wake_leaders || wake_bound) WakeAfterLeaseChange(store, wake_leaders, wake_bound);
  }
  return has_begun;
}

void LeaseWatcher::WatchWallClock(const ClockReading& now) {
  const int64_t elapsed_us =
      std::chrono::duration_cast<std::chrono::microseconds>(now.boot - last_reading_.boot).count();
  const int64_t wall_us = now.wall_us - last_reading_.wall_us;
  last_reading_ = now;
  if (wall_us - elapsed_us > consensus::lease::kUnseenPauseMax / std::chrono::microseconds(1)) {
    leases_->SuspendPeers();
  }
}

void LeaseWatcher::WakeEndedLeases(const ClockReading& now) {
  last_turn_ = now.boot;
  last_turn_raw_ = now.raw;
  for (auto& [store, peer] : peers_) {
    const uint8_t passed = Passed(peer.until, now);
    if (passed == peer.passed) continue;
    peer.passed = passed;
    WakeAfterLeaseChange(store, true, false);
  }
}

Instant LeaseWatcher::NextDeadline() const {
  Instant at = Instant::max();
  // Raw instants are converted, because after a suspend the raw clock lags far behind.
  const auto on_boot_clock = [this](Instant raw) { return last_turn_ + (raw - last_turn_raw_); };
  for (const auto& [store, peer] : peers_) {
    if ((peer.passed & kBootPassed) == 0) at = std::min(at, peer.until.boot);
    if ((peer.passed & kRawPassed) == 0) at = std::min(at, on_boot_clock(peer.until.raw));
  }
  return at;
}

std::vector<StoreId> LeaseWatcher::ListSupporting(const ClockReading& now) const {
  std::vector<StoreId> supporting;
  for (const auto& [store, peer] : peers_) {
    if (store != replicas_->store() && !leases_->HeldSupportFrom(store).until.EndedForHolder(now)) {
      supporting.push_back(store);
    }
  }
  return supporting;
}

void LeaseWatcher::WakeAfterLeaseChange(StoreId peer, bool leaders, bool bound) {
  for (auto& [range, replica] : replicas_->all()) {
    if (!replica->started()) continue;
    const consensus::Core& core = replica->group().core();
    const bool leads = core.role() == consensus::Role::kLeader;
    const bool follows = core.hard_state().bound_store == peer;
    if ((leaders && leads) || (bound && follows)) replicas_->Wake(replica.get());
  }
}

}  // namespace rasputin::range
