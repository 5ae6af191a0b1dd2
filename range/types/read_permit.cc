// See read_permit.h.

#include "range/types/read_permit.h"

#include <chrono>
#include <cstdlib>

namespace rasputin::range {
namespace {

// This equals LeaseOptions::wall_jump_max.
constexpr int64_t kWallJumpMaxUs = 500'000;

}  // namespace

void KeyspacePermit::Show(uint64_t revision) const {
  uint64_t known = shown->load();
  while (known < revision && !shown->compare_exchange_weak(known, revision)) continue;
}

bool ReadPermit::Holds(const consensus::ClockReading& now) const {
  // A jump of the wall clock may be the only sign that the machine was paused [S-8].
  const int64_t elapsed_us = (now.boot - granted_at.boot) / std::chrono::microseconds(1);
  if (std::abs(now.wall_us - granted_at.wall_us - elapsed_us) > kWallJumpMaxUs) return false;
  return !until.EndedForHolder(now) && !revoked.load();
}

bool ReadPermit::IsBefore(uint64_t expires, const consensus::ClockReading& now) const {
  // While the permit holds, the version clock has jumped by at most kWallJumpMaxUs.
  const int64_t elapsed_us = (now.boot - granted_at.boot) / std::chrono::microseconds(1);
  const auto ahead_ms = static_cast<uint64_t>((elapsed_us + kWallJumpMaxUs) / 1000 + 1);
  return clock_version + (ahead_ms << 16) < expires && ceiling.load() < expires;
}

}  // namespace rasputin::range
