// Wakes replicas when their timers are due, and limits how many of them campaign at once.
//
// An idle replica has no timer, and neither has one that waits for a place [H-29]. The class is not
// thread-safe.

#ifndef RASPUTIN_RANGE_TURN_REPLICA_TIMERS_H_
#define RASPUTIN_RANGE_TURN_REPLICA_TIMERS_H_

#include <deque>
#include <functional>
#include <map>
#include <queue>
#include <set>
#include <vector>

#include "range/replica/replica.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class ReplicaTimers {
 public:
  // Arguments passed by pointer must outlive the object.
  ReplicaTimers(const StoreOptions* options, ReplicaTable* replicas);

  // Sets the timer of a started replica to its next deadline, unless an earlier one is set.
  void Reschedule(Replica* replica);
  // Also wakes as many postponed campaigns as there are free places, the oldest first.
  void WakeDue(const ClockReading& now);
  // Postpones the campaign that the replica's next tick would begin, unless a place is free.
  void LimitCampaign(const ClockReading& now, Replica* replica);
  // Reports that a store has begun to support this one, so that more ranges may reach a quorum.
  void OnContactGained();
  consensus::Instant NextDeadline() const {
    if (CanResume(hopeful_) || CanResume(hopeless_)) return consensus::Instant::min();
    return timers_.empty() ? consensus::Instant::max() : timers_.top().at;
  }

 private:
  struct Timer {
    consensus::Instant at;
    RangeId range;
    bool operator>(const Timer& other) const {
      return at != other.at ? at > other.at : range > other.range;
    }
  };

  struct Lane {
    std::set<RangeId> running;    // The ranges that hold a place.
    std::deque<RangeId> waiting;  // The ranges that wait for one.
  };

  Lane* LaneOf(const Replica& replica);
  bool HasFreePlace(const Lane& lane) const;
  bool CanResume(const Lane& lane) const { return !lane.waiting.empty() && HasFreePlace(lane); }
  bool KeepsPlace(const Replica* replica) const;
  void ResumeCampaigns(const ClockReading& now, Lane* lane);
  // Returns whether a sick store still leaves the election to the others.
  bool YieldsElection(consensus::Instant now, RangeId range);

  const StoreOptions* const options_;
  ReplicaTable* const replicas_;

  // An entry is stale, and is skipped, unless it equals its replica's `scheduled`.
  std::priority_queue<Timer, std::vector<Timer>, std::greater<Timer>> timers_;
  // [H-30] A range is hopeless while the stores of no quorum support this one.
  Lane hopeful_;
  Lane hopeless_;
  std::set<RangeId> queued_;  // The ranges that wait in either lane, so that none does so twice.
  bool may_vote_ = true;      // See LeaseView::MayVote. It is read at the start of a turn.
  struct Yield {
    consensus::Instant since;
    consensus::Instant last = consensus::Instant::min();
  };
  std::map<RangeId, Yield> yields_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_REPLICA_TIMERS_H_
