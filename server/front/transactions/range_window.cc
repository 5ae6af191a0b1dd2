// See range_window.h.

#include "server/front/transactions/range_window.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

constexpr int64_t kPartsOfUnit = 256;

}  // namespace

// A commit over several ranges makes at least two of them busy.
int64_t RangeWindow::Size(int64_t busy_ranges) const {
  const int64_t share = kSharedCost / std::max<int64_t>(busy_ranges, 2);
  return std::max<int64_t>(share, 1) + earned_ / kPartsOfUnit;
}

void RangeWindow::Return(int64_t cost) {
  CHECK_GE(held_, cost);
  held_ -= cost;
}

// The votes of one round trip add up to the window. So it doubles in a round trip if they are as
// fast as the distance allows, and is halved if they take twice the target.
void RangeWindow::OnVote(int64_t cost, Duration took, uint64_t leader, bool is_wanted,
                         int64_t busy_ranges) {
  if (leader != 0 && std::exchange(leader_, leader) != leader) fastest_ = kTargetMax;
  fastest_ = std::min(fastest_, took);
  const Duration target = std::clamp(fastest_ * 3 / 2, kTargetMin, kTargetMax);
  const int64_t gain = kPartsOfUnit * (target - took) / (took < target ? target - fastest_ : took);
  if (gain > 0 && !is_wanted && 2 * held_ < Size(busy_ranges)) return;
  earned_ = std::max<int64_t>(earned_ + cost * gain, 0);
}

void RangeWindow::OnFailure(int64_t cost) {
  earned_ = std::max<int64_t>(earned_ - cost * kPartsOfUnit, 0);
}

}  // namespace rasputin::server
