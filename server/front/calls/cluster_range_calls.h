// Serves DescribeRange, SplitRange and MergeRanges of ClusterService.
//
// The steps of splits and merges are in server/front/range_changes. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_RANGE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_RANGE_CALLS_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/range_merger.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class ClusterRangeCalls {
 public:
  ClusterRangeCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                    Dispatcher* dispatcher, LeaderFinder* leader_finder, RangeSplitter* splitter,
                    RangeMerger* merger, client::Router* router);

  void Describe(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Split(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Merge(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  // Asks the range for the nearest key that its type allows [C-9], and splits there.
  void SplitNear(const ClockReading& now, CallId id, uint64_t collection, const std::string& key,
                 Instant deadline);
  void SplitAt(const ClockReading& now, CallId id, uint64_t collection, const std::string& key,
               Instant deadline);
  // Adds the placement controller's decisions about the range, then answers the call.
  void AddPlacement(const ClockReading& now, CallId id, admin::v1::DescribeRangeResponse report,
                    Instant deadline);

  const Duration status_wait_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  LeaderFinder* const leader_finder_;
  RangeSplitter* const splitter_;
  RangeMerger* const merger_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_RANGE_CALLS_H_
