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
#include <map>
#include <set>

#include "server/front/directory/meta_client.h"
#include "server/front/history/merge_guard.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class RangeMerger : public FrontPart {
 public:
  struct Request {
    uint64_t left = 0;  // The id of the left range.
    // The id of the expected neighbour, or 0 for any. The merge is refused if the neighbour is
    // another range. It succeeds at once if the left range has already absorbed this one.
    uint64_t right = 0;
    // If the same merge is already running, wait for its end instead of failing.
    bool waits = false;
  };

  RangeMerger(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
              MergeGuard* guard)
      : FrontPart(parts), router_(router), dispatcher_(dispatcher), meta_(meta), guard_(guard) {}

  // Merges the left range with its right neighbour, and returns the merged range.
  // kFailedPrecondition means that the merge did not happen, and the message says why. After
  // kOutcomeUnknown it may still happen, or the range's leader rolls it back. IsBusy is true as
  // soon as this is called, and the merge goes on if the caller is cancelled.
  Task<AnswerOr<range::RangeDescriptor>> Merge(Request wanted, Instant deadline);
  // Returns true if this node drives or rolls back a merge of this left range.
  bool IsBusy(uint64_t left_range_id) const { return busy_.count(left_range_id) != 0; }

  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) override;
  void OnLeader(RangeId range, StoreId leader) override;
  void OnRemoved(RangeId range) override;

 private:
  // A range of this store that notes a merge.
  struct NotedMerge {
    range::RangeDescriptor left;
    bool leads = false;
    bool in_grace = false;  // The grace period is running.
  };

  // Repeats the attempt while it meets obstacles that may pass.
  Task<AnswerOr<range::RangeDescriptor>> Drive(Request wanted, Instant deadline, bool claimed);
  // Makes the left range busy. Returns false if it is so already.
  bool Claim(uint64_t left_range_id) { return busy_.insert(left_range_id).second; }
  void Release(uint64_t left_range_id);
  // Rolls back a merge that is still noted after the grace period, unless this node drives it.
  Task<> RollBackIfOrphaned(uint64_t left_range_id);

  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  MergeGuard* const guard_;
  std::set<uint64_t> busy_;               // The left ranges for which IsBusy is true.
  std::map<uint64_t, NotedMerge> noted_;  // The key is the id of the left range.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_MERGER_H_
