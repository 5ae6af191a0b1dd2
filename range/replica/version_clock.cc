// See version_clock.h.

#include "range/replica/version_clock.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <limits>
#include <vector>

namespace rasputin::range {
namespace {

constexpr uint64_t kWallMaxUs = (uint64_t{1} << 48) * 1000;
// Readings must be late for a whole period to count against the local clock.
constexpr consensus::Duration kFirstPeriod = std::chrono::seconds(1);
constexpr consensus::Duration kPeriod = std::chrono::seconds(10);
// The clock of a peer that has been silent for this long may have been set since.
constexpr consensus::Duration kSilenceMax = std::chrono::seconds(5);
// [T-99] The least delayed reading of this span counts. A clock that is set back leads this long.
constexpr consensus::Duration kRecent = std::chrono::seconds(2);

int64_t Microseconds(consensus::Instant boot) {
  return std::chrono::duration_cast<std::chrono::microseconds>(boot.time_since_epoch()).count();
}

// Returns what a clock loses until `boot` if it is slowed by 500 ppm, which is the limit of ntpd.
int64_t SlewUs(consensus::Instant boot) { return Microseconds(boot) / 2000; }

uint64_t VersionOf(int64_t wall_us) {
  const auto us = static_cast<uint64_t>(std::max<int64_t>(wall_us, 0));
  return (us / 1000 << 16) + (us % 1000 << 16) / 1000;
}

// Returns the lower median of `own`, the sorted `others`, and `copies` times `kept`.
int64_t LowerMedian(int64_t own, const std::vector<int64_t>& others, int64_t kept, int64_t copies) {
  const auto size = static_cast<int64_t>(others.size());
  const auto other = [&](int64_t rank) {
    if (rank < 0) return std::numeric_limits<int64_t>::min();
    return rank < size ? others[static_cast<size_t>(rank)] : std::numeric_limits<int64_t>::max();
  };
  const auto with_kept = [&](int64_t rank) {
    return std::min(std::max(kept, other(rank - copies)), other(rank));
  };
  const int64_t middle = (size + copies) / 2;
  return std::min(std::max(own, with_kept(middle - 1)), with_kept(middle));
}

}  // namespace

void VersionClock::SetMembers(const std::vector<consensus::StoreId>& members) {
  if (members == members_) return;
  members_ = members;
  FindMemberNodes();
}

void VersionClock::SetSiblings(const Siblings& siblings) {
  siblings_ = siblings;
  std::erase_if(peers_, [this](const auto& peer) {
    return siblings_.IsLocal(peer.first) || siblings_.NodeOf(peer.first) != peer.first;
  });
  FindMemberNodes();
}

void VersionClock::FindMemberNodes() {
  member_nodes_.clear();
  for (const consensus::StoreId member : members_) {
    if (!siblings_.IsLocal(member)) member_nodes_.insert(siblings_.NodeOf(member));
  }
  sorted_until_ = consensus::Instant::min();
}

void VersionClock::OnPeer(consensus::StoreId peer, consensus::Instant boot, uint64_t wall_us) {
  if (wall_us == 0 || wall_us >= kWallMaxUs || siblings_.IsLocal(peer)) return;
  const int64_t offset = static_cast<int64_t>(wall_us) - Microseconds(boot);
  const auto [it, is_new] = peers_.try_emplace(siblings_.NodeOf(peer));
  // At the start all stores are new, and one of 0.5.0 that shares no range greets only once.
  if (is_new && (well_known_ > 0 || agreed_.has_value())) newest_appeared_ = boot;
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
  const int64_t rank = offset + SlewUs(boot);
  while (!known.recent.empty() && known.recent.back().rank <= rank) known.recent.pop_back();
  known.recent.push_back({boot, rank});
  while (known.recent.front().heard + kRecent < boot) known.recent.pop_front();
  sorted_until_ = consensus::Instant::min();
}

// A machine whose store is replaced must not vote twice. So a store is no witness if it has not
// been heard since a new one appeared, however short ago that was.
void VersionClock::SortOffsets(consensus::Instant now) {
  for (auto* offsets : {&heard_, &latest_, &best_, &ranks_}) offsets->clear();
  sorted_until_ = consensus::Instant::max();
  absent_ = static_cast<int64_t>(member_nodes_.size());
  well_known_ = 0;
  fastest_ = std::numeric_limits<int64_t>::min();
  std::optional<int64_t> lowest_unlisted;
  for (const auto& [node, peer] : peers_) {
    if (now >= peer.heard + kSilenceMax) continue;
    sorted_until_ = std::min(sorted_until_, peer.heard + kSilenceMax);
    if (member_nodes_.count(node) == 0) ++absent_;
    const int64_t best = std::max(peer.best.value_or(peer.best_of_period), peer.best_of_period);
    fastest_ = std::max(fastest_, peer.latest);
    if (siblings_.IsUnlisted(node)) {
      lowest_unlisted = std::min(best, lowest_unlisted.value_or(best));
      continue;
    }
    heard_.push_back(best);
    ranks_.push_back(peer.recent.front().rank);
    if (peer.best.has_value()) ++well_known_;
    // The first readings after a silence may have waited in a socket.
    if (peer.heard < newest_appeared_ || (agreed_.has_value() && !peer.best.has_value())) continue;
    --absent_;
    latest_.push_back(peer.latest);
    best_.push_back(best);
  }
  // [T-80] A store that started with a wrong clock must not lead by it with an unlisted voter.
  if (heard_.empty() && lowest_unlisted.has_value()) heard_.push_back(*lowest_unlisted);
  for (auto* offsets : {&heard_, &latest_, &best_, &ranks_})
    std::sort(offsets->begin(), offsets->end());
}

int64_t VersionClock::Judge(int64_t own, int64_t kept) const {
  if (peers_.empty()) return std::abs(own - kept) > kJumpMaxUs ? kept : own;
  if (heard_.empty()) {
    // A store without ranges would not hear that all clocks were set back.
    const int64_t back_max = member_nodes_.empty() ? kJumpMaxUs : kToleranceUs;
    return own > kept + kToleranceUs || own < kept - back_max ? kept : own;
  }
  // A time that most clocks have agreed on also breaks a tie.
  const bool even = (static_cast<int64_t>(latest_.size()) + absent_) % 2 == 1;
  const int64_t copies = absent_ + (even && agreed_.has_value() ? 1 : 0);
  // In each direction, the readings that speak most for the local clock count.
  const int64_t low = LowerMedian(own, latest_, kept, copies);
  const int64_t high = LowerMedian(own, best_, kept, copies);
  int64_t chosen = own;
  if (own < low - kToleranceUs || own > low + kJumpMaxUs) {
    chosen = low;
  } else if (own > high + kToleranceUs) {
    chosen = high;
  }
  if (agreed_.has_value()) return chosen;
  // `kept` may stem from the local clock alone, which the absent must not back against the others.
  const int64_t of_heard = LowerMedian(own, heard_, kept, /*copies=*/0);
  return chosen > of_heard + kToleranceUs ? of_heard : chosen;
}

bool VersionClock::IsBacked(int64_t own, int64_t offset) const {
  const int64_t majority = (static_cast<int64_t>(latest_.size()) + absent_ + 1) / 2 + 1;
  const int64_t near = std::upper_bound(latest_.begin(), latest_.end(), offset + kToleranceUs) -
                       std::lower_bound(latest_.begin(), latest_.end(), offset - kToleranceUs);
  return well_known_ > 0 && well_known_ + 1 >= majority &&
         near + (std::abs(own - offset) <= kToleranceUs ? 1 : 0) >= majority;
}

// [T-99] The bound counts from the median, so that all stores follow the same clock. Counted from
// the local one, a store that is 0.9 s behind would not follow one that is 0.2 s ahead.
int64_t VersionClock::LeadOver(int64_t offset) const {
  const int64_t median = LowerMedian(offset, best_, offset, absent_);
  const int64_t highest = std::min(median, offset + kToleranceUs) + kToleranceUs;
  const int64_t slew = SlewUs(boot_);
  const auto beyond = std::upper_bound(ranks_.begin(), ranks_.end(), highest + slew);
  return beyond == ranks_.begin() ? 0 : std::max<int64_t>(*std::prev(beyond) - slew - offset, 0);
}

int64_t VersionClock::Observe(const consensus::ClockReading& now) {
  if (now.boot >= sorted_until_) SortOffsets(now.boot);
  const int64_t boot_us = Microseconds(now.boot);
  const int64_t own = now.wall_us - boot_us;
  const int64_t offset = Judge(own, agreed_.value_or(wall_us_ - Microseconds(boot_)));
  backed_ = IsBacked(own, offset);
  if (backed_) agreed_ = offset;
  boot_ = now.boot;
  wall_us_ = boot_us + offset;
  lead_us_ = follows_fastest_ ? LeadOver(offset) : 0;
  own_us_ = now.wall_us;
  // A few late readings at the start are not worth a warning.
  const bool was_refused = refused_;
  refused_ = own != offset && (was_refused || well_known_ > 0 || agreed_.has_value() ||
                               std::abs(own - offset) > kJumpMaxUs);
  return refused_ && !was_refused ? own - offset : 0;
}

uint64_t VersionClock::Next(uint64_t floor) const {
  return std::max(VersionOf(wall_us_ + lead_us_), floor + 1);
}

uint64_t VersionClock::Limit() const {
  return VersionOf(wall_us_ + lead_us_ + (well_known_ >= 2 ? kToleranceUs : kJumpMaxUs));
}

uint64_t VersionClock::Fastest() const {
  if (heard_.empty()) return Now();
  return std::max(Now(), std::min(VersionOf(Microseconds(boot_) + fastest_), Limit()));
}

bool VersionClock::IsInFuture(uint64_t version) const {
  return version > VersionOf(wall_us_ + kJumpMaxUs);
}

int64_t VersionClock::UnconfirmedJumpUs() const {
  return !backed_ && std::abs(own_us_ - wall_us_) > kJumpMaxUs ? own_us_ - wall_us_ : 0;
}

uint64_t VersionClock::LoneJumpMs() const {
  if (!member_nodes_.empty() || !heard_.empty()) return 0;
  return static_cast<uint64_t>(std::max<int64_t>(UnconfirmedJumpUs(), 0)) / 1000;
}

}  // namespace rasputin::range
