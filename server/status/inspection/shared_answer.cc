// See shared_answer.h.

#include "server/status/inspection/shared_answer.h"

#include <algorithm>
#include <chrono>

namespace rasputin::server {

bool SharedAnswer::Get(Done done) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (waiting_.size() >= kWaitingMax) return false;
  waiting_.push_back(std::move(done));
  BeginIfIdle();
  return true;
}

void SharedAnswer::Refresh() {
  const std::lock_guard<std::mutex> lock(mutex_);
  BeginIfIdle();
}

void SharedAnswer::BeginIfIdle() {
  if (std::exchange(running_, true)) return;
  const Instant now = now_();
  const Instant begins = std::max(now, next_at_);
  next_at_ = begins + kPeriodMin;
  scheduler_->AddAfter(std::chrono::ceil<std::chrono::milliseconds>(begins - now),
                       [this] { Answer(); });
}

void SharedAnswer::Answer() {
  const CallResult answer = compute_();
  std::vector<Done> waiting;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiting.swap(waiting_);
    running_ = false;
  }
  for (const Done& done : waiting) done(answer);
}

}  // namespace rasputin::server
