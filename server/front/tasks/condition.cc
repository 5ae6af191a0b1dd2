// See condition.h.

#include "server/front/tasks/condition.h"

#include <utility>

namespace rasputin::server {

Condition::Waiter::Waiter(Condition* condition, Instant deadline)
    : Pause(condition->scheduler_, deadline) {
  condition->waiters_.PushBack(&link_);
}

void Condition::NotifyAll() {
  while (Waiter* waiter = waiters_.front()) {
    waiter->link_.Leave();
    waiter->notified_ = true;
    waiter->SetReady();
  }
}

void Wakeup::Raise() {
  is_raised_ = true;
  raised_.NotifyAll();
}

Task<bool> Wakeup::Wait(Instant deadline) {
  if (!is_raised_) co_await raised_.Wait(deadline);
  co_return std::exchange(is_raised_, false);
}

}  // namespace rasputin::server
