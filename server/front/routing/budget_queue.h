// Lets calls wait for shares of something scarce, such as memory, with the oldest call first.
//
// A share is given whenever less than the capacity is held, however large it is. So a large one
// never starves, and the queue holds at most one share more than its capacity, unless they grow.
// Whoever waits in a queue must hold no share of it, or all holders could wait for each other.
// Shares may outlive the queue. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_BUDGET_QUEUE_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_BUDGET_QUEUE_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "server/front/ports/ports.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"

namespace rasputin::server {

class BudgetQueue {
 private:
  struct State;

 public:
  // A share is given back when it is destroyed or replaced. An empty one converts to false.
  class Share {
   public:
    Share() = default;
    Share(Share&&) = default;
    Share& operator=(Share other) {
      std::swap(state_, other.state_);
      std::swap(amount_, other.amount_);
      return *this;
    }
    ~Share() { Resize(0); }

    explicit operator bool() const { return state_ != nullptr; }
    // Changes the amount without waiting, also beyond the capacity. An empty share stays empty.
    void Resize(uint64_t amount);
    // Returns whether others wait in the share's queue.
    bool IsWanted() const;

   private:
    friend class BudgetQueue;

    Share(std::shared_ptr<State> state, uint64_t amount);

    std::shared_ptr<State> state_;
    uint64_t amount_ = 0;
  };

  // `capacity` must not be 0.
  BudgetQueue(Scheduler* scheduler, uint64_t capacity);

  // Returns an empty share if the caller would have to wait.
  Share TryTake(uint64_t amount);
  // Waits behind all whose rank is not higher, which usually is the id of their call. Returns an
  // empty share if the deadline came first. The queue must outlive the task.
  Task<Share> Take(uint64_t amount, CallId rank, Instant deadline);

 private:
  struct Waiter;

  static void Grant(const std::shared_ptr<State>& state);

  Scheduler* const scheduler_;
  const std::shared_ptr<State> state_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_BUDGET_QUEUE_H_
