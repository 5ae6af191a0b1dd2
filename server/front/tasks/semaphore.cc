// See semaphore.h.

#include "server/front/tasks/semaphore.h"

#include <utility>

namespace rasputin::server {

Semaphore::Claim::Claim(Semaphore* owner)
    : semaphore(owner),
      position(owner->waiting_.insert(owner->waiting_.end(), this)),
      granted(owner->scheduler_) {}

Semaphore::Claim::~Claim() {
  if (is_granted) {
    ++semaphore->free_;
    semaphore->Grant();
  } else {
    semaphore->waiting_.erase(position);
  }
}

Task<Semaphore::Permit> Semaphore::Acquire(Instant deadline) {
  Permit claim = std::make_unique<Claim>(this);
  Grant();
  if (!claim->is_granted) co_await claim->granted.Wait(deadline);
  if (!claim->is_granted) claim.reset();
  co_return std::move(claim);
}

void Semaphore::Grant() {
  for (; free_ > 0 && !waiting_.empty(); --free_) {
    waiting_.front()->is_granted = true;
    waiting_.front()->granted.NotifyAll();
    waiting_.pop_front();
  }
}

}  // namespace rasputin::server
