// See cluster_status_calls.h.
//
// If the meta range does not answer, GetStatus still asks the stores that this node knows.

#include "server/front/services/admin/cluster_status_calls.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

Task<CallResult> ClusterStatusCalls::GetStatus(OpenCall call, admin::v1::GetStatusRequest) {
  admin::v1::GetStatusResponse response;
  response.set_initialized(true);
  response.set_cluster_id(store_->manifest().cluster_id());
  response.set_store_id(dispatcher_->self().value());

  const Instant directory_deadline = std::min(call.deadline, now().boot + options_->status_wait);
  uint32_t version = version_->in_force();
  Census census;
  const AnswerOr<uint32_t> read = co_await version_->Read(directory_deadline);
  if (read.ok()) {
    version = *read;
    const RangeAnswer taken =
        co_await TakeCensus(/*counts_collections=*/true, directory_deadline, &census);
    response.set_meta_available(taken.ok());
    if (!taken.ok()) census.ranges_on.clear();
  }
  response.set_collections(census.collections);
  response.set_ranges(census.ranges);

  StoreStatuses statuses = co_await AskStores(std::move(census), call.deadline);
  *response.mutable_upgrade() = PlanUpgrade(version, statuses).status;
  *response.mutable_stores() = std::move(statuses);
  co_return OkResult(response);
}

Task<CallResult> ClusterStatusCalls::ListStores(OpenCall call, admin::v1::ListStoresRequest) {
  Census census;
  const RangeAnswer taken =
      co_await TakeCensus(/*counts_collections=*/false, call.deadline, &census);
  if (!taken.ok()) co_return ToCallResult(taken, *router_);
  StoreStatuses statuses = co_await AskStores(std::move(census), call.deadline);

  admin::v1::ListStoresResponse response;
  response.set_cluster_id(store_->manifest().cluster_id());
  for (const auto& status : statuses) *response.add_stores() = status.store();
  *response.mutable_statuses() = std::move(statuses);
  co_return OkResult(response);
}

Task<RangeAnswer> ClusterStatusCalls::TakeCensus(bool counts_collections, Instant deadline,
                                                 Census* census) {
  const auto stores = co_await meta_->ReadStores(deadline);
  if (!stores.ok()) co_return stores;
  router_->ReplaceStores(*stores);
  if (counts_collections) {
    const auto collections = co_await meta_->ReadCollections(deadline);
    if (!collections.ok()) co_return collections;
    census->collections = collections->size();
  }
  for (std::optional<std::string> from = ""; from.has_value();) {
    const auto page = co_await meta_->ReadRanges(*from, deadline);
    if (!page.ok()) co_return page;
    census->ranges += page->ranges_size();
    for (const auto& range : page->ranges()) {
      for (const auto& one : range.replicas()) ++census->ranges_on[one.store_id()];
    }
    from = MetaClient::NextKey(*page);
  }
  co_return RangeAnswer();
}

Task<StoreStatuses> ClusterStatusCalls::AskStores(Census census, Instant deadline) {
  StoreStatuses statuses;
  std::vector<Task<AnswerOr<admin::v1::StoreStatus>>> questions;
  for (const auto& store : router_->Stores()) {
    admin::v1::StoreStatus* status = statuses.Add();
    *status->mutable_store() = store;
    status->set_ranges(census.ranges_on[store.store_id()]);
    RangeCall question;
    question.kind = ForwardKind::kStoreStatus;
    question.store = StoreId(store.store_id());
    question.deadline = std::min(deadline, now().boot + options_->status_wait);
    questions.push_back(dispatcher_->Ask<admin::v1::StoreStatus>(std::move(question)));
  }
  const auto answers = co_await WhenAll(scheduler_, std::move(questions));
  for (int i = 0; i < statuses.size(); ++i) statuses[i].MergeFrom(*answers[i]);
  co_return statuses;
}

}  // namespace rasputin::server
