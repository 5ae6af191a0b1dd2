// Sends calls to ranges side by side, and gives their answers to one task as they arrive.
//
// Each call leaves at once and needs no task of its own, so calls leave in the order of the text
// that sends them. They go on if the object is destroyed. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_PARALLEL_CALLS_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_PARALLEL_CALLS_H_

#include <glog/logging.h>

#include <cstddef>
#include <list>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

// A `Subject` tells the task what a call was about.
template <typename Subject>
class ParallelCalls {
  struct Inbox;

 public:
  struct Arrival {
    Subject subject;
    RangeAnswer answer;
  };

  ParallelCalls(Scheduler* scheduler, Dispatcher* dispatcher)
      : scheduler_(scheduler), dispatcher_(dispatcher) {}

  void Send(RangeCall&& call, Subject subject) {
    ++under_way_;
    auto arrive = [inbox = inbox_, subject = std::move(subject)](const ClockReading&,
                                                                 RangeAnswer&& answer) mutable {
      Arrival& arrival = inbox->arrivals.emplace_back();
      arrival.subject = std::move(subject);
      arrival.answer = std::move(answer);
      inbox->filled.NotifyAll();
    };
    dispatcher_->Send(scheduler_->now(), std::move(call), std::move(arrive));
  }

  class [[nodiscard]] Awaiter : public Condition::Waiter {
   public:
    explicit Awaiter(Inbox* inbox) : Waiter(&inbox->filled, Instant::max()), inbox_(inbox) {}
    bool await_ready() const { return !inbox_->arrivals.empty(); }
    Arrival await_resume() const {
      const absl::Cleanup pop = [this] { inbox_->arrivals.pop_front(); };
      return std::move(inbox_->arrivals.front());
    }

   private:
    Inbox* const inbox_;
  };

  // Await the result at once.
  Awaiter Next() {
    CHECK_GT(under_way_, 0u) << "no answer would come";
    --under_way_;
    return Awaiter(inbox_.get());
  }

  // Counts the calls whose answers Next has not yet returned.
  size_t under_way() const { return under_way_; }

 private:
  struct Inbox {
    explicit Inbox(Scheduler* scheduler) : filled(scheduler) {}
    Condition filled;
    std::list<Arrival> arrivals;
  };

  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  const std::shared_ptr<Inbox> inbox_ = std::make_shared<Inbox>(scheduler_);
  size_t under_way_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_PARALLEL_CALLS_H_
