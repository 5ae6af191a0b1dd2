// See directory_calls.h.

#include "server/front/services/directory/directory_calls.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "api/text/reason.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/hidden_ranges.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {
namespace {

constexpr uint32_t kRangesPerPage = 100;
constexpr uint32_t kRangesPerPageMax = 1000;
// A page with long keys ends early, because gRPC clients accept only 4 MiB.
constexpr size_t kPageBytesMax = 2 << 20;

// Returns the ranges of a collection without their leaders. The id 0 stands for all collections.
admin::v1::ListRangesResponse PageOfRanges(const MetaClient::QueryResult& result,
                                           uint64_t collection) {
  admin::v1::ListRangesResponse response;
  bool more = result.more();
  const range::RangeDescriptor* last = nullptr;
  size_t bytes = 0;
  for (const auto& range : result.ranges()) {
    if (bytes >= kPageBytesMax) {
      more = true;
      break;
    }
    last = &range;
    if (collection != 0 && range.collection_id() > collection) more = false;
    if (collection != 0 && range.collection_id() != collection) continue;
    *response.add_routes()->mutable_range() = range;
    bytes += range.ByteSizeLong();
  }
  if (more && last != nullptr) response.set_resume_key(last->end_key());
  return response;
}

}  // namespace

Task<CallResult> DirectoryCalls::LookupRange(OpenCall call, admin::v1::LookupRangeRequest request) {
  if (const absl::Status key = CheckKey(request.key()); !key.ok()) co_return RefuseInvalid(key);
  const auto collection = co_await meta_->FindCollection(request.collection(), call.deadline);
  if (!collection.ok()) co_return ToCallResult(collection, *router_);
  const std::string key = OperatorsKey(*collection, request.key());
  const auto range = co_await meta_->FindRange(api::FullKey(collection->id(), key), call.deadline);
  if (!range.ok()) co_return ToCallResult(range, *router_);
  bool all_known = true;
  for (const auto& replica : range->replicas()) {
    all_known &= router_->FindStore(replica.store_id()) != nullptr;
  }
  if (!all_known) co_await meta_->ReadStores(call.deadline);

  admin::v1::LookupRangeResponse response;
  response.set_cluster_id(store_->manifest().cluster_id());
  *response.mutable_route() = RouteOf(*range, *router_);
  if (!CutRange(calls_->CallerOf(call.id), *router_, response.mutable_route()->mutable_range())) {
    co_return RefuseCall(
        absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_RANGE_MISMATCH,
        absl::StrCat(api::PhraseOf(api::Reason::kBeingCreated), " or dropped; try again"));
  }
  for (const auto& replica : range->replicas()) {
    const auto* store = router_->FindStore(replica.store_id());
    if (store != nullptr) *response.add_stores() = *store;
  }
  co_return OkResult(response);
}

Task<CallResult> DirectoryCalls::ListRanges(OpenCall call, admin::v1::ListRangesRequest request) {
  if (request.from_range_id() != 0) {
    const auto first = co_await meta_->FindRangeById(request.from_range_id(), call.deadline);
    if (!first.ok()) co_return ToCallResult(first, *router_);
    request.set_from_key(first->start_key());
  }
  storage::v1::MetaQuery query;
  query.set_ranges_from(request.from_key());
  query.set_limit(request.limit() == 0 ? kRangesPerPage
                                       : std::min(request.limit(), kRangesPerPageMax));
  uint64_t collection = 0;
  if (!request.collection().empty()) {
    // The cache may not know of a swap yet.
    const auto found = co_await meta_->ReadCollection(request.collection(), call.deadline);
    if (!found.ok()) co_return ToCallResult(found, *router_);
    collection = found->id();
    query.set_ranges_from(std::max(request.from_key(), api::KeyPrefix(collection)));
  }
  const auto result = co_await meta_->Query(query, call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  admin::v1::ListRangesResponse response = PageOfRanges(*result, collection);
  const Instant ends = std::min(call.deadline, now().boot + options_->status_wait);
  TaskGroup searches(scheduler_);
  for (auto& route : *response.mutable_routes()) searches.Spawn(FindLeader(&route, ends));
  co_await searches.Join();
  co_return OkResult(response);
}

// The route cache is not enough here. It knows no leader for an unused range, and a wrong one if
// the leader has died.
Task<> DirectoryCalls::FindLeader(admin::v1::RangeRoute* route, Instant deadline) {
  const auto report = co_await leaders_->Find(route->range(), deadline, /*briefly=*/true);
  if (report->serving()) route->set_leader_store_id(report->store_id());
}

}  // namespace rasputin::server
