// See read_permit.h.

#include "range/types/read_permit.h"

#include <chrono>
#include <cstdlib>

namespace rasputin::range {
namespace {

// This equals LeaseOptions::wall_jump_max.
constexpr int64_t kWallJumpMaxUs = 500'000;

}  // namespace

bool ReadPermit::Holds(const consensus::ClockReading& now) const {
  // A jump of the wall clock may be the only sign that the machine was paused [S-8].
  const int64_t elapsed_us = (now.boot - granted_at.boot) / std::chrono::microseconds(1);
  if (std::abs(now.wall_us - granted_at.wall_us - elapsed_us) > kWallJumpMaxUs) return false;
  return !until.EndedForHolder(now) && !revoked.load();
}

}  // namespace rasputin::range
