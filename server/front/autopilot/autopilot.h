// Splits and merges ranges automatically. About once a second it reviews the ranges that this store
// leads, and carries out the verdicts of range/load.
//
// Every decision goes into the decision log with its reason, even a decision to do nothing. If two
// ranges could merge but lie on different stores, placement is asked to move them together
// (colocation_requests.h). The numbers of concurrent splits, merges and questions to other stores
// are limited. The steps themselves are in server/front/range_changes. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_AUTOPILOT_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_AUTOPILOT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "range/load/merge_decider.h"
#include "range/load/review.h"
#include "server/front/autopilot/colocation_requests.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/autopilot/headroom_watch.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/range_merger.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class Autopilot {
 public:
  // `port` may be null.
  Autopilot(const AutopilotOptions& options, StorePort* store, DecisionsPort* port,
            MetaClient* meta, Dispatcher* dispatcher, RangeSplitter* splitter, RangeMerger* merger,
            client::Router* router, DecisionLog* log, HeadroomWatch* headroom);

  // Reviews some ranges if that is due, and returns whether it did.
  bool Run(const ClockReading& now);
  // Returns when the next review is due, or Instant::max() if the autopilot is off.
  Instant NextDeadline() const { return next_review_; }
  // Returns why the range cannot merge with any neighbour, or nullopt if there is no such reason.
  std::optional<type::v1::Decision> WhyNotMerged(const ClockReading& now,
                                                 const range::RangeReview& review) const;
  // Returns the merges that wait for the placement controller.
  std::vector<type::v1::MergeWish> ListColocationRequests(const ClockReading& now) const {
    return colocations_.List(now.boot);
  }

 private:
  struct MergeCandidate;
  // Counts the consecutive failed merges of a range.
  struct Failures {
    int count = 0;
    Instant not_before;  // The earliest time for the next attempt.
  };

  void BeginReview(const ClockReading& now);
  void Review(const ClockReading& now);
  void ConsiderSplit(const ClockReading& now, const range::RangeReview& review);
  // Makes the cheap local checks first, and asks the right neighbour's leader last.
  void ConsiderMerge(const ClockReading& now, const range::RangeReview& review);
  void FindNeighbour(const ClockReading& now, std::shared_ptr<MergeCandidate> candidate);
  // Asks the neighbour's members in turn until its leader answers. The cached leader of an idle
  // range may be long out of date.
  void AskNeighbour(const ClockReading& now, std::shared_ptr<MergeCandidate> candidate);
  void Decide(const ClockReading& now, std::shared_ptr<MergeCandidate> candidate,
              const range::RangeDescriptor& right, const type::v1::RangeLoad& right_load,
              StoreId right_leader);
  // Asks placement to move two ranges onto the same stores, so that they can merge.
  void RequestColocation(const ClockReading& now, const range::RangeDescriptor& left,
                         const range::RangeDescriptor& right, uint64_t right_age_seconds,
                         const std::string& reason);
  // `load` is the combined load of both ranges.
  void Merge(const ClockReading& now, const range::RangeDescriptor& right,
             const type::v1::RangeLoad& load, const std::string& reason);
  // Counts a failed merge, and doubles the pause before the next attempt.
  static void BackOff(const ClockReading& now, Failures* failures);
  void Announce(const ClockReading& now, type::v1::DecisionKind kind,
                type::v1::DecisionOutcome outcome, uint64_t range_id, const std::string& reason);
  // Returns the verdict on a merge with a neighbour that is empty, idle and old.
  range::MergeVerdict BestCaseVerdict(const range::RangeReview& review) const;
  type::v1::Decision MakeDecision(const ClockReading& now, type::v1::DecisionKind kind,
                                  type::v1::DecisionOutcome outcome, uint64_t range_id,
                                  const std::string& reason) const;
  void RecordRoutineRefusal(const ClockReading& now, uint64_t range_id, const std::string& reason);

  const AutopilotOptions options_;
  StorePort* const store_;
  DecisionsPort* const port_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  RangeSplitter* const splitter_;
  RangeMerger* const merger_;
  client::Router* const router_;
  DecisionLog* const log_;
  HeadroomWatch* const headroom_;
  Instant next_review_;
  // These describe the running review, which covers a few ranges in each Run.
  bool reviewing_ = false;
  Instant review_began_;
  int64_t review_batches_ = 0;
  range::ReviewOptions review_options_;
  std::set<uint64_t> splitting_;  // The ids of the ranges that are being split.
  std::set<uint64_t> merging_;    // The left ranges that are merging or asking their neighbour.
  std::map<uint64_t, Failures> failures_;  // The key is the id of the left range.
  ColocationRequests colocations_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_AUTOPILOT_H_
