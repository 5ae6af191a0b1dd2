// Serves ChangeReplicas of ClusterService, for operators and for the placement controller.
//
// The call succeeds once the range has the requested members and the directory shows them.
// server/front/range_changes/member_change.h chooses each step. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_REPLICA_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_REPLICA_CALLS_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class ClusterReplicaCalls {
 public:
  ClusterReplicaCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                      Dispatcher* dispatcher, LeaderFinder* leader_finder, client::Router* router);

  // The change is refused if it would leave fewer than `voters_min` voters. The placement
  // controller sets this bound, because it plans from the directory, which may be out of date.
  // With `while_vacant` it ends once a collection has claimed the range.
  void ChangeReplicas(const ClockReading& now, CallId id, const absl::Cord& request,
                      Instant deadline, size_t voters_min = 0, bool while_vacant = false);

 private:
  struct Change;

  static std::string OrphanedLearnerText(const Change& change);
  // Checks that the store to be added is on the list of stores.
  void CheckStoreIsListed(const ClockReading& now, std::shared_ptr<Change> change);
  void PublishLearner(const ClockReading& now, std::shared_ptr<Change> change,
                      const range::RangeDescriptor& range);
  // Starts a round by asking the leader for the range's present members.
  void StepChange(const ClockReading& now, std::shared_ptr<Change> change);
  void TakeStep(const ClockReading& now, std::shared_ptr<Change> change,
                const admin::v1::DescribeRangeResponse& report);
  // Checks that the store to be added has the labels that the range's collection requires.
  void CheckLabels(const ClockReading& now, std::shared_ptr<Change> change,
                   const range::RangeDescriptor& range);
  // Checks that the store to be added answers. Otherwise its learner would never catch up.
  void AskAddedStore(const ClockReading& now, std::shared_ptr<Change> change);
  void OnStepTaken(const ClockReading& now, std::shared_ptr<Change> change, RangeAnswer answer);
  void RetryChange(const ClockReading& now, std::shared_ptr<Change> change);
  void PublishChange(const ClockReading& now, std::shared_ptr<Change> change,
                     const range::RangeDescriptor& range);

  const Duration attempt_wait_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  LeaderFinder* const leader_finder_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_REPLICA_CALLS_H_
