// See cluster_range_calls.h.

#include "server/front/services/admin/cluster_range_calls.h"

#include <algorithm>
#include <string>
#include <utility>

#include "api/route/full_key.h"
#include "kv/types/survey.h"
#include "kv/types/table.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/items.h"
#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

Task<CallResult> ClusterRangeCalls::DescribeRange(OpenCall call,
                                                  admin::v1::DescribeRangeRequest request) {
  const auto range = co_await meta_->FindRangeById(request.range_id(), call.deadline);
  if (!range.ok()) co_return ToCallResult(range, *router_);
  auto report = co_await leaders_->Find(*range, call.deadline, /*briefly=*/false);
  if (!report.ok()) co_return ToCallResult(report, *router_);
  if (report->load().hot_share() > 0) {
    const auto keys = co_await hot_keys_->Find(call.id, RangeId(report->range().range_id()),
                                               StoreId(report->store_id()), call.deadline);
    report->mutable_hot_keys()->Add(keys.begin(), keys.end());
  }
  co_await AddPlacement(&*report, call.deadline);
  co_return OkResult(*report);
}

void ClusterRangeCalls::DescribeBriefly(std::vector<range::RangeDescriptor> ranges,
                                        Instant deadline, OnReports done) {
  tasks_.Spawn(GatherReports(std::move(ranges), deadline, std::move(done)));
}

Task<> ClusterRangeCalls::GatherReports(std::vector<range::RangeDescriptor> ranges,
                                        Instant deadline, OnReports done) {
  std::vector<Task<admin::v1::DescribeRangeResponse>> searches;
  searches.reserve(ranges.size());
  for (auto& range : ranges) searches.push_back(FindReport(std::move(range), deadline));
  auto reports = co_await WhenAll(scheduler_, std::move(searches));
  done(std::move(reports));
}

Task<admin::v1::DescribeRangeResponse> ClusterRangeCalls::FindReport(range::RangeDescriptor range,
                                                                     Instant deadline) {
  if (const auto* known = router_->Find(range.range_id())) range = *known;
  auto report = co_await leaders_->Find(std::move(range), deadline, /*briefly=*/true);
  co_return std::move(*report);
}

Task<> ClusterRangeCalls::AddPlacement(admin::v1::DescribeRangeResponse* report, Instant deadline) {
  const uint64_t controller = router_->Leader(api::kMetaRangeId);
  if (controller == 0) co_return;
  RangeCall call;
  call.kind = ForwardKind::kPlan;
  call.range = RangeId(report->range().range_id());
  call.store = StoreId(controller);
  call.repeatable = true;
  call.deadline = std::min(deadline, now().boot + options_->status_wait);
  const auto plan = co_await dispatcher_->Ask<admin::v1::GetPlanResponse>(std::move(call));
  if (!plan.ok()) co_return;
  auto* decisions = report->mutable_decisions();
  decisions->MergeFrom(plan->planned());
  // If the controller's store gave the report, it already includes the finished moves.
  if (controller != report->store_id()) decisions->MergeFrom(plan->done());
  std::stable_sort(decisions->begin(), decisions->end(),
                   [](const auto& one, const auto& other) { return one.at_ms() > other.at_ms(); });
}

Task<CallResult> ClusterRangeCalls::SplitRange(OpenCall call,
                                               admin::v1::SplitRangeRequest request) {
  std::string key = request.split_key();
  if (key.empty()) co_return RefuseInvalid(absl::InvalidArgumentError("the split key is empty"));
  if (const absl::Status valid = CheckKey(key); !valid.ok()) co_return RefuseInvalid(valid);
  // No fence stops a split, so the cache is not asked.
  const auto collection = co_await meta_->ReadCollection(request.collection(), call.deadline);
  if (!collection.ok()) co_return ToCallResult(collection, *router_);
  if (kv::IsNeverSplit(collection->type())) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "a keyspace of etcd stays in one range, which orders its revisions: create another "
        "keyspace to spread the load"));
  }
  const uint64_t id = collection->id();
  if (kv::HasItems(collection->type())) {
    // The range names the nearest key that its type allows [C-9].
    storage::v1::SurveyRead survey;
    survey.set_key(OperatorsKey(*collection, key));
    survey.set_split_key(true);
    RangeCall read = ItemRead(kv::Operation::kSurvey, id, survey.key(),
                              absl::Cord(survey.SerializeAsString()), call.deadline);
    const auto nearest = co_await dispatcher_->Ask<storage::v1::SurveyResult>(std::move(read));
    if (!nearest.ok()) co_return ToCallResult(nearest, *router_);
    key = nearest->key();
  }
  const auto ranges = co_await splitter_->Split(api::FullKey(id, key), id, call.deadline);
  if (!ranges.ok()) co_return ToCallResult(ranges, *router_);
  admin::v1::SplitRangeResponse response;
  if (ranges->left.range_id() != 0) *response.mutable_left() = ranges->left;
  *response.mutable_right() = ranges->right;
  co_return OkResult(response);
}

Task<CallResult> ClusterRangeCalls::MergeRanges(OpenCall call,
                                                admin::v1::MergeRangesRequest request) {
  RangeMerger::Request wanted;
  wanted.left = request.range_id();
  wanted.right = request.right_range_id();
  // A caller that names both ranges may be repeating a call that is still running.
  wanted.waits = wanted.right != 0;
  const auto merged = co_await merger_->Merge(wanted, call.deadline);
  if (!merged.ok()) co_return ToCallResult(merged, *router_);
  admin::v1::MergeRangesResponse response;
  *response.mutable_range() = *merged;
  co_return OkResult(response);
}

}  // namespace rasputin::server
