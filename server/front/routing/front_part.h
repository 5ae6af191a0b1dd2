// The base class of the parts of a front end, which have tasks and get the store's events.
//
// front_end.cc has the list of parts. A part gets all else that it needs through its constructor,
// and only parts that stand before it there. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_FRONT_PART_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_FRONT_PART_H_

#include <vector>

#include "server/front/ports/ports.h"
#include "server/front/routing/peer_reach.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

class FrontPart;
class WaitTally;

// The parts of one front end, in the order of their construction, and what runs their tasks.
struct PartList {
  Scheduler* scheduler;
  std::vector<FrontPart*> all;
};

// A part lives as long as its front end. It enters the list of parts when it is constructed, and
// thereby gets the events below, and the calls for which rpc_table.cc names its class.
class FrontPart {
 public:
  explicit FrontPart(PartList* parts) : scheduler_(parts->scheduler), tasks_(scheduler_) {
    parts->all.push_back(this);
  }
  virtual ~FrontPart() = default;

  // These three pass on the events of range::Observer, after the router has learnt from them. They
  // may come within the store's turn. OnLeader also follows each OnDescriptor with `leads`.
  virtual void OnDescriptor(const range::RangeDescriptor& /*descriptor*/, bool /*leads*/) {}
  virtual void OnLeader(RangeId /*range*/, StoreId /*leader*/) {}
  virtual void OnRemoved(RangeId /*range*/) {}
  // Counts the work that is held up.
  virtual void CountWaits(const ClockReading& /*now*/, WaitTally* /*tally*/) const {}

  // Cancels the part's tasks, and returns whether there were any. The front end does that for all
  // parts before it destroys the first, so the destructors within a task may use any part.
  bool CancelTasks() {
    const bool had_tasks = tasks_.size() > 0;
    tasks_.Cancel();
    return had_tasks;
  }

 protected:
  // Only a task may use these three.
  const ClockReading& now() const { return scheduler_->now(); }
  Scheduler::Pause Sleep(Duration duration) const { return scheduler_->Sleep(duration); }
  Scheduler::Pause SleepUntil(Instant until) const { return scheduler_->SleepUntil(until); }

  Scheduler* const scheduler_;
  // The part's own work runs here, and so does work that must outlive its caller.
  TaskGroup tasks_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_FRONT_PART_H_
