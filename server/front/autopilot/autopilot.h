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
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "range/load/merge_decider.h"
#include "range/load/review.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/autopilot/colocation_requests.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/autopilot/headroom_watch.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/range_changes/range_merger.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class Autopilot : public FrontPart {
 public:
  // `port` may be null.
  Autopilot(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
            api::Router* router, Dispatcher* dispatcher, MetaClient* meta, DecisionsPort* port,
            DecisionLog* log, RangeSplitter* splitter, RangeMerger* merger, HeadroomWatch* headroom,
            ClusterVersion* version, DirectoryFollower* directory);

  // Returns why the range cannot merge with any neighbour, or nullopt if there is no such reason.
  std::optional<type::v1::Decision> WhyNotMerged(const ClockReading& now,
                                                 const range::RangeReview& review) const;
  // Returns the merges that wait for the placement controller.
  std::vector<type::v1::MergeWish> ListColocationRequests(const ClockReading& now) const {
    return colocations_.List(now.boot);
  }

 private:
  using Report = admin::v1::DescribeRangeResponse;
  // Counts the consecutive failed merges of a range, and holds back its next attempt.
  struct Failures {
    int count = 0;
    Instant not_before;  // The earliest time for the next attempt.
  };

  Task<> ReviewPeriodically();
  // Ends when the node knows all that the size thresholds depend on.
  Task<> AwaitDirectory();
  range::ReviewOptions OptionsOfReview();
  // Returns true while moves of this store's replicas may relieve it without a split.
  bool AwaitsMoves();
  // Reviews the next few ranges. Returns true if more are left.
  bool ReviewBatch(range::ReviewOptions* options);
  void ConsiderSplit(const range::RangeReview& review);
  Task<> Split(range::RangeReview review);
  // Makes the cheap local checks, and starts TryMerge if they pass.
  void ConsiderMerge(const range::RangeReview& review);
  // Asks the right neighbour's leader, decides and merges. If it gives up, a later review tries
  // again.
  Task<> TryMerge(range::RangeReview left);
  // Asks the neighbour's members in turn until its leader answers. The cached leader of an idle
  // range may be long out of date.
  Task<std::optional<Report>> AskNeighbour(range::RangeDescriptor right);
  // Returns the reason if the ranges are to merge. If only their stores stand against that, it asks
  // placement to move them together.
  std::optional<std::string> Decide(const range::RangeReview& left, const Report& right);
  // Returns true if the last alignment that copies a large range is still requested.
  bool IsCopyingMuch() const;
  Task<> Merge(range::RangeReview left, Report right, std::string reason);
  // Returns the verdict on a merge with a neighbour that is empty, idle and old.
  range::MergeVerdict BestCaseVerdict(const range::RangeReview& review) const;
  type::v1::Decision MakeDecision(const ClockReading& now, type::v1::DecisionKind kind,
                                  type::v1::DecisionOutcome outcome, uint64_t range_id,
                                  const std::string& reason) const;
  void Announce(type::v1::DecisionKind kind, type::v1::DecisionOutcome outcome, uint64_t range_id,
                const std::string& reason);
  // Records an obstacle to a merge as a routine refusal. Returns false if the text is empty.
  bool NoteObstacle(uint64_t range_id, const std::string& obstacle);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  DecisionsPort* const port_;
  DecisionLog* const log_;
  RangeSplitter* const splitter_;
  RangeMerger* const merger_;
  HeadroomWatch* const headroom_;
  ClusterVersion* const version_;
  DirectoryFollower* const directory_;
  Wakeup merged_{scheduler_};
  std::set<uint64_t> splitting_;  // The ids of the ranges that are being split.
  std::set<uint64_t> merging_;    // The left ranges that are merging or asking their neighbour.
  std::map<uint64_t, Failures> failures_;  // The key is the id of the left range.
  ColocationRequests colocations_;
  uint64_t copying_for_ = 0;  // The left range of the last alignment that copies a large range.
  // When each range with a learner was first seen so, while the store was near its limit.
  std::map<uint64_t, Instant> copies_began_;
  Instant moves_began_ = Instant::min();
  Instant moves_felt_until_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_AUTOPILOT_H_
