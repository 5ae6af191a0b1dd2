// See read_permit.h.

#include "range/types/read_permit.h"

#include <chrono>
#include <cstdlib>

#include "consensus/lease/timing.h"

namespace rasputin::range {
namespace {

constexpr int64_t kWallJumpMaxUs = consensus::lease::kUnseenPauseMax / std::chrono::microseconds(1);
// A row that expires so soon is read in a turn, because the version clock may have jumped.
constexpr int64_t kExpiryMarginUs = 500'000;
static_assert(kWallJumpMaxUs <= kExpiryMarginUs);

}  // namespace

void KeyspacePermit::Show(uint64_t revision) const {
  uint64_t known = shown->load();
  while (known < revision && !shown->compare_exchange_weak(known, revision)) continue;
}

bool ReadPermit::Holds(const consensus::ClockReading& now) const {
  // A jump of the wall clock may be the only sign that the machine was paused [S-8].
  const int64_t elapsed_us = (now.boot - granted_at.boot) / std::chrono::microseconds(1);
  if (std::abs(now.wall_us - granted_at.wall_us - elapsed_us) > kWallJumpMaxUs) return false;
  return !until.Load().EndedForHolder(now) && !revoked.load();
}

bool ReadPermit::IsBefore(uint64_t expires, const consensus::ClockReading& now) const {
  const int64_t elapsed_us = (now.boot - granted_at.boot) / std::chrono::microseconds(1);
  const auto ahead_ms = static_cast<uint64_t>((elapsed_us + kExpiryMarginUs) / 1000 + 1);
  return clock_version + (ahead_ms << 16) < expires && ceiling.load() < expires;
}

}  // namespace rasputin::range
