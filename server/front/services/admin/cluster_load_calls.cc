// See cluster_load_calls.h.
//
// If a lease moves during the call, its range may be reported twice or not at all. When there are
// two reports, the higher load is kept.

#include "server/front/services/admin/cluster_load_calls.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "server/front/calls/admin_message.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using admin::v1::RangeActivity;
using type::v1::Decision;

namespace {

constexpr uint32_t kRangesListed = 100;
constexpr uint32_t kRangesListedMax = 1000;
constexpr size_t kDecisionsListed = 100;
// The list ends earlier if its keys are long: gRPC clients accept 4 MiB.
constexpr size_t kRangeBytesMax = 3 << 20;
// Their hot keys add up to 3 KiB each.
constexpr size_t kRangesWithHotKeysMax = 100;

double RequestsOf(const RangeActivity& activity) {
  return activity.load().reads_per_second() + activity.load().writes_per_second();
}

// Joins the reports of the stores into one response.
class LoadListing {
 public:
  explicit LoadListing(const api::Router* router) : router_(router) {}

  void Add(const type::v1::StoreDescriptor& store, AnswerOr<type::v1::StoreLoad> load);
  // Lists at most `limit` ranges. Call it once.
  admin::v1::ListLoadsResponse Finish(size_t limit);

 private:
  void AddRange(const type::v1::RangeLoad& load, uint64_t leader);

  const api::Router* const router_;
  admin::v1::ListLoadsResponse response_;
  std::map<uint64_t, RangeActivity> ranges_;
  std::vector<Decision> decisions_;
};

void LoadListing::Add(const type::v1::StoreDescriptor& store, AnswerOr<type::v1::StoreLoad> load) {
  admin::v1::StoreStatus& status = *response_.add_stores();
  *status.mutable_store() = store;
  if (!load.ok()) return;
  for (const type::v1::RangeLoad& one : load->ranges()) AddRange(one, load->store_id());
  for (const Decision& decision : load->decisions()) decisions_.push_back(decision);
  status.set_reachable(true);
  status.set_replicas(load->replicas());
  status.set_leaders(load->leaders());
  load->clear_ranges();
  load->clear_decisions();
  load->clear_lagging_range_ids();
  load->clear_lagging_store_ids();
  load->clear_supporting_store_ids();
  load->clear_merge_wishes();
  *status.mutable_load() = std::move(*load);
}

void LoadListing::AddRange(const type::v1::RangeLoad& load, uint64_t leader) {
  RangeActivity activity;
  *activity.mutable_load() = load;
  activity.mutable_route()->mutable_range()->set_range_id(load.range_id());
  activity.mutable_route()->set_leader_store_id(leader);
  if (const auto* range = router_->Find(load.range_id()); range != nullptr) {
    *activity.mutable_route()->mutable_range() = *range;
  }
  const auto known = ranges_.find(load.range_id());
  if (known == ranges_.end() || RequestsOf(known->second) < RequestsOf(activity)) {
    ranges_[load.range_id()] = std::move(activity);
  }
}

admin::v1::ListLoadsResponse LoadListing::Finish(size_t limit) {
  std::vector<RangeActivity> ranges;
  for (auto& [id, activity] : ranges_) ranges.push_back(std::move(activity));
  std::stable_sort(ranges.begin(), ranges.end(),
                   [](const RangeActivity& one, const RangeActivity& other) {
                     return RequestsOf(one) > RequestsOf(other);
                   });
  if (ranges.size() > limit) ranges.resize(limit);
  std::stable_sort(
      decisions_.begin(), decisions_.end(),
      [](const Decision& one, const Decision& other) { return one.at_ms() > other.at_ms(); });
  std::map<uint64_t, Decision> last;
  for (const Decision& decision : decisions_) last.emplace(decision.range_id(), decision);
  size_t bytes = 0;
  for (RangeActivity& activity : ranges) {
    const auto it = last.find(activity.load().range_id());
    if (it != last.end()) *activity.mutable_last_decision() = it->second;
    bytes += activity.ByteSizeLong();
    if (bytes > kRangeBytesMax) break;
    *response_.add_ranges() = std::move(activity);
  }
  if (decisions_.size() > kDecisionsListed) decisions_.resize(kDecisionsListed);
  for (Decision& decision : decisions_) *response_.add_decisions() = std::move(decision);
  return std::move(response_);
}

}  // namespace

Task<CallResult> ClusterLoadCalls::ListLoads(OpenCall call, admin::v1::ListLoadsRequest request) {
  const std::vector<type::v1::StoreDescriptor> stores = router_->Stores();
  std::vector<Task<AnswerOr<type::v1::StoreLoad>>> questions;
  for (const type::v1::StoreDescriptor& store : stores) {
    RangeCall question;
    question.kind = ForwardKind::kStoreLoad;
    question.store = StoreId(store.store_id());
    question.deadline = std::min(call.deadline, now().boot + options_->status_wait);
    questions.push_back(dispatcher_->Ask<type::v1::StoreLoad>(std::move(question)));
  }
  auto loads = co_await WhenAll(scheduler_, std::move(questions));

  LoadListing listing(router_);
  for (size_t i = 0; i < stores.size(); ++i) listing.Add(stores[i], std::move(loads[i]));
  const size_t limit =
      request.limit() == 0 ? kRangesListed : std::min(request.limit(), kRangesListedMax);
  admin::v1::ListLoadsResponse response = listing.Finish(limit);
  co_await AddHotKeys(call.id, &response, call.deadline);
  co_return OkResult(response);
}

Task<> ClusterLoadCalls::AddHotKeys(CallId call, admin::v1::ListLoadsResponse* response,
                                    Instant deadline) {
  std::vector<RangeActivity*> hot;
  std::vector<Task<std::vector<type::v1::HotKey>>> questions;
  for (RangeActivity& range : *response->mutable_ranges()) {
    if (range.load().hot_share() == 0 || hot.size() == kRangesWithHotKeysMax) continue;
    hot.push_back(&range);
    questions.push_back(hot_keys_->Find(call, RangeId(range.load().range_id()),
                                        StoreId(range.route().leader_store_id()), deadline));
  }
  if (hot.empty()) co_return;
  const auto keys = co_await WhenAll(scheduler_, std::move(questions));
  for (size_t i = 0; i < hot.size(); ++i) {
    hot[i]->mutable_hot_keys()->Add(keys[i].begin(), keys[i].end());
  }
}

}  // namespace rasputin::server
