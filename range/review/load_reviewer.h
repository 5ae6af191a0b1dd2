// Turns what a store's leaders have measured into load reports and verdicts about splits.
//
// range/load has the meters and the rules. This class chooses the ranges to look at, asks the
// engine for their sizes, and stops oversized ranges from growing. store.h describes the public
// calls. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REVIEW_LOAD_REVIEWER_H_
#define RASPUTIN_RANGE_REVIEW_LOAD_REVIEWER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "range/load/load_book.h"
#include "range/load/review.h"
#include "range/load/split_decider.h"
#include "range/replica/replica.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class LoadReviewer {
 public:
  // Arguments passed by pointer must outlive the object.
  LoadReviewer(const StoreOptions* options, const kv::Engine* engine,
               const consensus::log::SharedLog* log, LoadBook* loads, const ReplicaTable* replicas);

  std::vector<RangeReview> ReviewRanges(const ClockReading& now, const ReviewOptions& options,
                                        bool* more);
  std::optional<RangeReview> DescribeLoad(const ClockReading& now, RangeId range, bool briefly);
  void CarryLoad(const ClockReading& now, const RangeDescriptor& merged,
                 const type::v1::RangeLoad& before);
  std::vector<type::v1::RangeLoad> ListLoads(const ClockReading& now, size_t max);
  type::v1::RangeLoad TotalLoad(const ClockReading& now);
  void OnTurnCpu(const ClockReading& now, consensus::Duration cpu);

 private:
  // Returns whether the replica leads. Discards measurements from another term or other bounds.
  bool FollowLeadership(const ClockReading& now, Replica* replica);
  // Returns a review that lacks the range's load and the verdict.
  RangeReview BeginReview(const ClockReading& now, const Replica& replica);
  void RefreshSizeIfStale(const ClockReading& now, const RangeReview& review, Replica* replica);
  void RefreshSize(const ClockReading& now, Replica* replica);
  type::v1::RangeLoad LoadOf(const ClockReading& now, Replica* replica);
  RangeReview Review(const ClockReading& now, bool must_wait, Replica* replica);
  // Leaves SplitInput::middle unset, so that a decision searches for no key.
  SplitInput SplitInputOf(const ClockReading& now, Replica* replica) const;
  // Returns a key that halves the range's data, or nullopt if there is none.
  std::optional<std::string> FindMiddle(const ClockReading& now, Replica* replica);
  void RefuseGrowth(const ClockReading& now, const RangeReview& review, Replica* replica);
  // Also frees the meter of a range that is idle or no longer led. `replica` may be null.
  bool HasLoad(const ClockReading& now, Replica* replica);
  // Continues the pass over the metered ranges, in the order of their ids.
  std::vector<Replica*> NextWithLoad(const ClockReading& now, size_t max);
  // Returns the next led ranges of an endless rotation over all replicas.
  std::vector<Replica*> NextWithoutLoad(const ClockReading& now, size_t max);

  const StoreOptions* const options_;
  const kv::Engine* const engine_;
  const consensus::log::SharedLog* const log_;
  LoadBook* const loads_;
  const ReplicaTable* const replicas_;

  // Holds the thresholds of the last review, by collection id.
  std::map<uint64_t, type::v1::SplitThresholds> collection_thresholds_;
  std::map<uint64_t, CollectionSpread> spreads_;  // As of the last review, like `strain_`.
  StoreStrain strain_;
  RangeId reviewed_last_;  // NextWithLoad continues after this range. It is 0 between passes.
  RangeId quiet_last_;     // NextWithoutLoad continues after this range.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REVIEW_LOAD_REVIEWER_H_
