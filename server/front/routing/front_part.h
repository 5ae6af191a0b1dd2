// The context that all parts of a front end share, and the base class of those parts.
//
// front_end.cc has the list of parts. A part may use only those that stand before it there, and
// gets them through its constructor unless they are in the context. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_FRONT_PART_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_FRONT_PART_H_

#include <vector>

#include "api/route/router.h"
#include "server/front/admission/front_counters.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

class CallTable;
class ClusterVersion;
class FrontPart;
class MetaClient;
class WaitTally;

// A class gets the context by deriving from it. It holds only pointers, so a copy is cheap.
class FrontContext {
 public:
  FrontContext(const FrontOptions* options, StorePort* store, FrontCounters* counters,
               api::Router* router, Scheduler* scheduler, Dispatcher* dispatcher, MetaClient* meta,
               ClusterVersion* version, CallTable* calls, std::vector<FrontPart*>* parts)
      : options_(options),
        store_(store),
        counters_(counters),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        meta_(meta),
        version_(version),
        calls_(calls),
        self_(store->manifest().store_id()),
        parts_(parts) {}

 protected:
  // Only a task may use these three.
  const ClockReading& now() const { return scheduler_->now(); }
  Scheduler::Pause Sleep(Duration duration) const { return scheduler_->Sleep(duration); }
  Scheduler::Pause SleepUntil(Instant until) const { return scheduler_->SleepUntil(until); }

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  const StoreId self_;

 private:
  friend class FrontPart;

  std::vector<FrontPart*>* const parts_;
};

// A part lives as long as its front end. It enters the list of parts when it is constructed, and
// thereby gets the events below, and the calls for which rpc_table.cc names its class.
class FrontPart : public FrontContext {
 public:
  explicit FrontPart(const FrontContext& context) : FrontContext(context), tasks_(scheduler_) {
    parts_->push_back(this);
  }
  virtual ~FrontPart() = default;

  // These three pass on the events of range::Observer, after the router has learnt from them. They
  // may come within the store's turn. OnLeader also follows each OnDescriptor with `leads`.
  virtual void OnDescriptor(const range::RangeDescriptor& /*descriptor*/, bool /*leads*/) {}
  virtual void OnLeader(RangeId /*range*/, StoreId /*leader*/) {}
  virtual void OnRemoved(RangeId /*range*/) {}
  // Counts the work that is held up.
  virtual void CountWaits(const ClockReading& /*now*/, WaitTally* /*tally*/) const {}

  CallTable* calls() const { return calls_; }
  // Cancels the part's tasks, and returns whether there were any. The front end does that for all
  // parts before it destroys the first, so the destructors within a task may use any part.
  bool CancelTasks() {
    const bool had_tasks = tasks_.size() > 0;
    tasks_.Cancel();
    return had_tasks;
  }

 protected:
  // The part's own work runs here, and so does work that must outlive its caller.
  TaskGroup tasks_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_FRONT_PART_H_
