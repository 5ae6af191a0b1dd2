// Implements call_window.h.

#include "server/net/rpc/call_window.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::server {

bool CallWindow::Enter(consensus::Instant now, consensus::Instant deadline, Waiter* waiter) {
  Review(now);
  if (under_way_ < size_) {
    ++under_way_;
    return true;
  }
  const consensus::Duration time = std::min(deadline, now + kTimeMax) - now;
  waiter->stale_at_ = now + time / 2;
  waiter->until_ = now + time / 6 * 5;
  waiter->place_ = waiting_.insert(waiting_.end(), waiter);
  return false;
}

// Each answer has one vote. So the window doubles in a round trip of quick answers, and a few slow
// ranges do not narrow it for the others.
void CallWindow::Leave(consensus::Instant now, consensus::Instant began, End end) {
  CHECK_GT(under_way_, 0u);
  const consensus::Duration took = now - began;
  const bool is_busy = end == End::kAnsweredByBusyLoop;
  if (end == End::kAnswered || is_busy) answered_at_ = now;
  const bool has_vote = end != End::kFailed || (answered_at_ < began && took >= kSlowMin);
  const bool is_quick = end == End::kAnswered || (is_busy && took < kSlowMin);
  if (is_quick) {
    if (size_ != kWideOpen && ++size_ > under_way_ + kFloodCalls) size_ = kWideOpen;
  } else if (has_vote && (size_ != kWideOpen || under_way_ >= kFloodCalls)) {
    const size_t size_min = end == End::kFailed ? kSizeWithoutAnswers : kSizeMin;
    size_ = std::max(std::min(size_, under_way_) - 1, size_min);
  }
  --under_way_;
  Review(now);
}

void CallWindow::Review(consensus::Instant now) {
  while (!waiting_.empty()) {
    Waiter* next = waiting_.front();
    if (now < next->until_) {
      if (under_way_ >= size_) return;
      if (now >= next->stale_at_) next = waiting_.back();
    }
    const bool has_turn = now < next->until_;
    Forget(next);
    if (has_turn) ++under_way_;
    next->OnWaited(has_turn);
  }
}

}  // namespace rasputin::server
