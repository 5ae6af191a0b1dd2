// Serves DescribeRange, SplitRange and MergeRanges of ClusterService.
//
// The steps of splits and merges are in server/front/range_changes. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_RANGE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_RANGE_CALLS_H_

#include <functional>
#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/range_changes/range_merger.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/leader_finder.h"
#include "server/front/services/admin/hot_key_finder.h"

namespace rasputin::server {

class ClusterRangeCalls : public FrontPart {
 public:
  ClusterRangeCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                    Dispatcher* dispatcher, MetaClient* meta, LeaderFinder* leaders,
                    RangeSplitter* splitter, RangeMerger* merger, HotKeyFinder* hot_keys)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        leaders_(leaders),
        splitter_(splitter),
        merger_(merger),
        hot_keys_(hot_keys) {}

  Task<CallResult> DescribeRange(OpenCall call, admin::v1::DescribeRangeRequest request);
  Task<CallResult> SplitRange(OpenCall call, admin::v1::SplitRangeRequest request);
  Task<CallResult> MergeRanges(OpenCall call, admin::v1::MergeRangesRequest request);

  using OnReports = std::function<void(std::vector<admin::v1::DescribeRangeResponse>)>;
  // Asks the leaders of all these ranges at once, for the node itself. `done` gets a report for
  // each, as LeaderFinder::Find gives it briefly, or an empty one if nobody has answered. The
  // route cache overrides the given descriptors.
  void DescribeBriefly(std::vector<range::RangeDescriptor> ranges, Instant deadline,
                       OnReports done);

 private:
  Task<> GatherReports(std::vector<range::RangeDescriptor> ranges, Instant deadline,
                       OnReports done);
  Task<admin::v1::DescribeRangeResponse> FindReport(range::RangeDescriptor range, Instant deadline);
  // Adds the placement controller's decisions about the range, if the controller answers.
  Task<> AddPlacement(admin::v1::DescribeRangeResponse* report, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  LeaderFinder* const leaders_;
  RangeSplitter* const splitter_;
  RangeMerger* const merger_;
  HotKeyFinder* const hot_keys_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_RANGE_CALLS_H_
