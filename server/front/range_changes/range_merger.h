// Merges a range with its right neighbour, and rolls back merges whose driver has stopped.
//
// The steps are: note the merge at the left range, freeze the right one, absorb it, update the
// directory. After a failure the left range first abandons the merge, and then the right one is
// thawed. Each step is routed to the leader, so any node can drive a merge. If a range that this
// store leads notes a merge that this node does not drive, it is rolled back after a grace period.
//
// The class does not decide what to merge (server/front/autopilot), and range/ keeps the steps
// safe. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_MERGER_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_MERGER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "server/front/directory/meta_client.h"
#include "server/front/history/merge_guard.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class RangeMerger {
 public:
  // `merged` is set only with kOk. kFailedPrecondition means that the merge did not happen, and the
  // message says why. After kOutcomeUnknown it may still happen, or the range's leader rolls it
  // back.
  using Done = std::function<void(const ClockReading& now, RangeAnswer answer,
                                  range::RangeDescriptor merged)>;

  RangeMerger(MetaClient* meta, Dispatcher* dispatcher, client::Router* router, MergeGuard* guard);

  struct Request {
    uint64_t left = 0;  // The id of the left range.
    // The id of the expected neighbour, or 0 for any. The merge is refused if the neighbour is
    // another range. It succeeds at once if the left range has already absorbed this one.
    uint64_t right = 0;
    // If the same merge is already running, wait for its end instead of failing.
    bool waits = false;
  };

  // Merges the left range with its right neighbour.
  void Merge(const ClockReading& now, const Request& wanted, Instant deadline, Done done);
  // Returns true if this node drives or rolls back a merge of this left range.
  bool IsBusy(uint64_t left_range_id) const { return busy_.count(left_range_id) != 0; }

  // These take the events of range::Observer. They may be called within the store's turn.
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads);
  void OnLeader(RangeId range, StoreId leader);
  void OnRemoved(RangeId range);

  // Starts the grace periods of noted merges. Returns true if it started any.
  bool Run(const ClockReading& now);
  bool HasWork() const { return needs_timers_; }

 private:
  struct MergeState;
  // A range of this store that notes a merge.
  struct NotedMerge {
    range::RangeDescriptor left;
    bool leads = false;
    bool timer_set = false;  // The grace period is running.
  };

  // These are the steps of a merge, in order.
  void ClaimLeftRange(const ClockReading& now, std::shared_ptr<MergeState> state);
  void FindBoth(const ClockReading& now, std::shared_ptr<MergeState> state);
  void OnFound(const ClockReading& now, std::shared_ptr<MergeState> state);
  void CheckWindows(const ClockReading& now, const std::shared_ptr<MergeState>& state);
  void Begin(const ClockReading& now, std::shared_ptr<MergeState> state);
  void Freeze(const ClockReading& now, std::shared_ptr<MergeState> state);
  void Absorb(const ClockReading& now, std::shared_ptr<MergeState> state);
  void Publish(const ClockReading& now, std::shared_ptr<MergeState> state);
  // The expected range is not the neighbour. Asks `stores` in turn whether it was already absorbed.
  void AskWhetherMerged(const ClockReading& now, std::shared_ptr<MergeState> state,
                        std::vector<StoreId> stores, bool all_answered);
  // Starts again after a pause. If time or attempts have run out, the caller gets `answer`.
  void RetryOrFail(const ClockReading& now, std::shared_ptr<MergeState> state, RangeAnswer answer);
  // These are the steps of a rollback, in order.
  void Abandon(const ClockReading& now, std::shared_ptr<MergeState> state,
               const RangeAnswer& reason);
  void Thaw(const ClockReading& now, std::shared_ptr<MergeState> state);
  void ClearNote(const ClockReading& now, std::shared_ptr<MergeState> state);
  void Finish(const ClockReading& now, const std::shared_ptr<MergeState>& state,
              RangeAnswer answer);
  // Rolls back a merge that is still noted after the grace period, unless this node drives it.
  void RollBackOrphan(const ClockReading& now, uint64_t left_range_id);

  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
  MergeGuard* const guard_;
  std::set<uint64_t> busy_;               // The left ranges for which IsBusy is true.
  std::map<uint64_t, NotedMerge> noted_;  // The key is the id of the left range.
  bool needs_timers_ = false;             // Some noted range may need a timer.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_MERGER_H_
