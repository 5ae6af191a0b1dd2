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
  waiter->until_ = now + (std::min(deadline, now + kWaitMax / 2 * 3) - now) / 3 * 2;
  waiter->place_ = waiting_.insert(waiting_.end(), waiter);
  return false;
}

// Each answer has one vote. So the window doubles in a round trip of quick answers, and a few slow
// ranges do not narrow it for the others.
void CallWindow::Leave(consensus::Instant now, consensus::Instant began, End end) {
  CHECK_GT(under_way_, 0u);
  const consensus::Duration took = now - began;
  if (end == End::kAnswered) {
    fastest_ = std::min(fastest_, took);
    answered_at_ = now;
  }
  const bool has_vote = end != End::kFailed || (answered_at_ < began && took >= kSlowMin);
  const bool is_quick = end == End::kAnswered && took < std::max(kSlowMin, 2 * fastest_);
  if (is_quick) {
    if (size_ != kWideOpen && ++size_ > under_way_ + kFloodCalls) size_ = kWideOpen;
  } else if (has_vote && (size_ != kWideOpen || under_way_ >= kFloodCalls)) {
    size_ = std::max(std::min(size_, under_way_) - 1, kSizeMin);
  }
  --under_way_;
  Review(now);
}

void CallWindow::Review(consensus::Instant now) {
  while (!waiting_.empty()) {
    Waiter* const first = waiting_.front();
    const bool is_late = now >= first->until_;
    if (!is_late && under_way_ >= size_) return;
    waiting_.pop_front();
    if (!is_late) ++under_way_;
    first->OnWaited(!is_late);
  }
}

}  // namespace rasputin::server
