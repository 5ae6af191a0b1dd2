// See shared_answer.h.

#include "server/status/inspection/shared_answer.h"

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
  if (!std::exchange(running_, true)) scheduler_->AddAfter({}, [this] { Answer(); });
}

void SharedAnswer::Answer() {
  if (now_() >= fresh_until_) {
    answer_ = compute_();
    fresh_until_ = now_() + kKeptFor;
  }
  const CallResult answer = answer_;
  std::vector<Done> waiting;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiting.swap(waiting_);
    running_ = false;
  }
  for (const Done& done : waiting) done(answer);
}

}  // namespace rasputin::server
