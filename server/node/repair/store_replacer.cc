// Implements the steps of store_replacer.h with administrative calls.

#include "server/node/repair/store_replacer.h"

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {

using type::v1::ReplicaDescriptor;

StoreReplacer::StoreReplacer(uint64_t own_store, std::vector<uint64_t> old_stores, Call call)
    : own_store_(own_store), call_(std::move(call)) {
  for (const uint64_t store : old_stores) {
    if (store != own_store && store != 0) stores_.push_back(store);
  }
}

StoreReplacer::Step StoreReplacer::Run() {
  if (stores_.empty()) return {};
  if (ranges_.empty()) {
    Step step;
    if (!FindRanges(&step)) return step;
  }
  if (!ranges_.empty()) return ReplaceNext();
  return already_local_.empty() ? Forget() : LeaveToPlacement();
}

bool StoreReplacer::FindRanges(Step* step) {
  const uint64_t old = stores_.front();
  already_local_.clear();
  admin::v1::ListRangesRequest request;
  do {
    const CallResult result = call_(Rpc::kDirectoryListRanges, request);
    admin::v1::ListRangesResponse page;
    if (result.code != absl::StatusCode::kOk || !page.ParseFromString(std::string(result.body))) {
      *step = {Progress::kRetry, absl::StrCat("the ranges cannot be listed: ", result.message)};
      return false;
    }
    for (const auto& route : page.routes()) {
      const ReplicaDescriptor* there = range::FindStore(route.range(), StoreId(old));
      if (there == nullptr) continue;
      const ReplicaDescriptor* here = range::FindStore(route.range(), StoreId(own_store_));
      // A learner is left by a move, and needs no successor. It is removed on the way.
      if (range::IsLearner(*there)) {
        admin::v1::ChangeReplicasRequest removal;
        removal.set_range_id(route.range().range_id());
        removal.set_remove_store_id(old);
        call_(Rpc::kClusterChangeReplicas, removal);
        continue;
      }
      const bool local = here != nullptr && range::IsVoter(*here) && range::IsVoter(*there);
      (local ? already_local_ : ranges_).push_back(route.range().range_id());
    }
    request.set_from_key(page.resume_key());
  } while (!request.from_key().empty());
  return true;
}

StoreReplacer::Step StoreReplacer::ReplaceNext() {
  const uint64_t range = ranges_.front();
  ranges_.pop_front();
  admin::v1::ChangeReplicasRequest request;
  request.set_range_id(range);
  request.set_add_store_id(own_store_);
  request.set_remove_store_id(stores_.front());
  const CallResult result = call_(Rpc::kClusterChangeReplicas, request);
  if (result.code == absl::StatusCode::kOk) {
    ++ranges_replaced_;
    return {Progress::kMore, absl::StrCat("range ", range, ": store ", own_store_,
                                          " holds what store ", stores_.front(), " held")};
  }
  // The next listing brings the range back, unless the cluster has moved its replica meanwhile.
  return {Progress::kRetry, absl::StrCat("range ", range, ": ", result.message)};
}

StoreReplacer::Step StoreReplacer::LeaveToPlacement() {
  const uint64_t old = stores_.front();
  const std::string what = absl::StrCat("range ", already_local_.front(),
                                        already_local_.size() == 1 ? "" : " and others", ": store ",
                                        own_store_, " holds a replica already, and that of store ",
                                        old, " has to go to another store");
  admin::v1::DrainStoreRequest request;
  request.set_store_id(old);
  request.set_state(type::v1::STORE_STATE_DECOMMISSIONING);
  const CallResult result = call_(Rpc::kClusterDrainStore, request);
  admin::v1::DrainStoreResponse response;
  const bool accepted =
      result.code == absl::StatusCode::kOk && response.ParseFromString(std::string(result.body));
  if (!accepted) return {Progress::kRetry, absl::StrCat(what, ": ", result.message)};
  if (response.obstacles().empty()) {
    return {Progress::kRetry, absl::StrCat(what, ", which the cluster does now")};
  }
  return {Progress::kRetry,
          absl::StrCat(what, ": ", response.obstacles(0), "; `rasputin range replicas ",
                       already_local_.front(), " replace ", old, " STORE` does it")};
}

StoreReplacer::Step StoreReplacer::Forget() {
  const uint64_t old = stores_.front();
  admin::v1::DecommissionStoreRequest request;
  request.set_store_id(old);
  const CallResult result = call_(Rpc::kClusterDecommissionStore, request);
  if (result.code != absl::StatusCode::kOk && result.code != absl::StatusCode::kNotFound) {
    return {Progress::kRetry, absl::StrCat("store ", old, ": ", result.message)};
  }
  stores_.pop_front();
  return {stores_.empty() ? Progress::kDone : Progress::kMore,
          absl::StrCat("store ", old, " has no replica any more and is forgotten")};
}

}  // namespace rasputin::server
