// See budget_queue.h. Somebody waits only while the whole capacity is held.

#include "server/front/routing/budget_queue.h"

#include <glog/logging.h>

#include <map>

#include "server/front/tasks/condition.h"

namespace rasputin::server {

struct BudgetQueue::State {
  uint64_t capacity = 0;
  uint64_t held = 0;
  std::multimap<CallId, Waiter*> waiters;
};

struct BudgetQueue::Waiter {
  Waiter(BudgetQueue* queue, CallId rank, uint64_t wanted)
      : state(queue->state_.get()),
        place(state->waiters.emplace(rank, this)),
        amount(wanted),
        served(queue->scheduler_) {}
  ~Waiter() {
    if (is_waiting) state->waiters.erase(place);
  }

  State* const state;
  const std::multimap<CallId, Waiter*>::iterator place;
  const uint64_t amount;
  bool is_waiting = true;
  Condition served;
  Share share;
};

BudgetQueue::Share::Share(std::shared_ptr<State> state, uint64_t amount)
    : state_(std::move(state)), amount_(amount) {
  state_->held += amount;
}

void BudgetQueue::Share::Resize(uint64_t amount) {
  if (state_ == nullptr) return;
  CHECK_GE(state_->held, amount_);
  state_->held = state_->held - amount_ + amount;
  amount_ = amount;
  Grant(state_);
}

bool BudgetQueue::Share::IsWanted() const { return state_ != nullptr && !state_->waiters.empty(); }

BudgetQueue::BudgetQueue(Scheduler* scheduler, uint64_t capacity)
    : scheduler_(scheduler), state_(std::make_shared<State>()) {
  CHECK_GT(capacity, 0u);
  state_->capacity = capacity;
}

BudgetQueue::Share BudgetQueue::TryTake(uint64_t amount) {
  return state_->held < state_->capacity ? Share(state_, amount) : Share();
}

Task<BudgetQueue::Share> BudgetQueue::Take(uint64_t amount, CallId rank, Instant deadline) {
  Waiter waiter(this, rank, amount);
  Grant(state_);
  if (waiter.is_waiting) co_await waiter.served.Wait(deadline);
  co_return std::move(waiter.share);
}

void BudgetQueue::Grant(const std::shared_ptr<State>& state) {
  while (state->held < state->capacity && !state->waiters.empty()) {
    Waiter* const first = state->waiters.begin()->second;
    state->waiters.erase(first->place);
    first->is_waiting = false;
    first->share = Share(state, first->amount);
    first->served.NotifyAll();
  }
}

}  // namespace rasputin::server
