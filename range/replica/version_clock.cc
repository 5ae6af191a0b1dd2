// See version_clock.h.

#include "range/replica/version_clock.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <vector>

namespace rasputin::range {
namespace {

constexpr uint64_t kWallMaxUs = (uint64_t{1} << 48) * 1000;
// Readings must be late for a whole period to count against the local clock.
constexpr consensus::Duration kFirstPeriod = std::chrono::seconds(1);
constexpr consensus::Duration kPeriod = std::chrono::seconds(10);
// The clock of a peer that has been silent for this long may have been set since.
constexpr consensus::Duration kSilenceMax = std::chrono::seconds(5);

int64_t Microseconds(consensus::Instant boot) {
  return std::chrono::duration_cast<std::chrono::microseconds>(boot.time_since_epoch()).count();
}

uint64_t VersionOf(int64_t wall_us) {
  const auto us = static_cast<uint64_t>(std::max<int64_t>(wall_us, 0));
  return (us / 1000 << 16) + (us % 1000 << 16) / 1000;
}

// Returns the lower median of `own` and the sorted `others`, of which there is at least one.
int64_t LowerMedian(int64_t own, const std::vector<int64_t>& others) {
  const size_t middle = others.size() / 2;
  return std::min(middle == 0 ? own : std::max(own, others[middle - 1]), others[middle]);
}

}  // namespace

void VersionClock::OnPeer(consensus::StoreId peer, consensus::Instant boot, uint64_t wall_us) {
  if (wall_us == 0 || wall_us >= kWallMaxUs) return;
  const int64_t offset = static_cast<int64_t>(wall_us) - Microseconds(boot);
  const auto [it, is_new] = peers_.try_emplace(peer);
  Peer& known = it->second;
  if (is_new || boot >= known.heard + kSilenceMax) {
    known = Peer{boot, offset, std::nullopt, offset, boot + kFirstPeriod};
  }
  known.heard = boot;
  known.latest = offset;
  known.best_of_period = std::max(known.best_of_period, offset);
  if (boot >= known.period_ends) {
    known.best = known.best_of_period;
    known.best_of_period = offset;
    known.period_ends = boot + kPeriod;
  }
  sorted_until_ = consensus::Instant::min();
}

void VersionClock::SortOffsets(consensus::Instant now) {
  for (auto* offsets : {&all_, &latest_, &best_}) offsets->clear();
  sorted_until_ = consensus::Instant::max();
  for (const auto& [store, peer] : peers_) {
    all_.push_back(peer.latest);
    if (!peer.best.has_value() || now >= peer.heard + kSilenceMax) continue;
    latest_.push_back(peer.latest);
    best_.push_back(std::max(*peer.best, peer.best_of_period));
    sorted_until_ = std::min(sorted_until_, peer.heard + kSilenceMax);
  }
  for (auto* offsets : {&all_, &latest_, &best_}) std::sort(offsets->begin(), offsets->end());
}

int64_t VersionClock::Judge(int64_t own) const {
  const int64_t median = LowerMedian(own, all_);
  if (std::abs(own - median) > kJumpMaxUs) return median;
  if (tolerance_us() == kJumpMaxUs) return own;
  // In each direction, the readings that speak most for the local clock count.
  if (const int64_t high = LowerMedian(own, best_); own > high + kToleranceUs) return high;
  if (const int64_t low = LowerMedian(own, latest_); own < low - kToleranceUs) return low;
  return own;
}

int64_t VersionClock::Observe(const consensus::ClockReading& now) {
  if (now.boot >= sorted_until_) SortOffsets(now.boot);
  const int64_t boot_us = Microseconds(now.boot);
  if (peers_.empty()) {
    const int64_t expected_us = wall_us_ + boot_us - Microseconds(boot_);
    wall_us_ = std::abs(now.wall_us - expected_us) > kJumpMaxUs ? expected_us : now.wall_us;
  } else {
    wall_us_ = boot_us + Judge(now.wall_us - boot_us);
  }
  boot_ = now.boot;
  const bool was_refused = refused_;
  refused_ = wall_us_ != now.wall_us;
  return was_refused ? 0 : now.wall_us - wall_us_;
}

uint64_t VersionClock::Next(uint64_t floor) const {
  return std::max(VersionOf(wall_us_), floor + 1);
}

uint64_t VersionClock::Limit() const { return VersionOf(wall_us_ + tolerance_us()); }

uint64_t VersionClock::Fastest() const {
  if (all_.empty()) return Now();
  return std::max(Now(), std::min(VersionOf(Microseconds(boot_) + all_.back()), Limit()));
}

}  // namespace rasputin::range
