// See condition.h.

#include "server/front/tasks/condition.h"

namespace rasputin::server {

Condition::Waiter::Waiter(Condition* condition, Instant deadline)
    : Pause(condition->scheduler_, deadline),
      condition_(condition),
      position_(condition->waiters_.insert(condition->waiters_.end(), this)) {}

Condition::Waiter::~Waiter() {
  if (condition_ != nullptr) condition_->waiters_.erase(position_);
}

Condition::~Condition() {
  for (Waiter* waiter : waiters_) waiter->condition_ = nullptr;
}

void Condition::NotifyAll() {
  for (Waiter* waiter : waiters_) {
    waiter->condition_ = nullptr;
    waiter->notified_ = true;
    waiter->SetReady();
  }
  waiters_.clear();
}

}  // namespace rasputin::server
