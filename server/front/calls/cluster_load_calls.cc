// See cluster_load_calls.h.
//
// If a lease moves during the call, its range may be reported twice or not at all. When there are
// two reports, the higher load is kept.

#include "server/front/calls/cluster_load_calls.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

using admin::v1::RangeActivity;
using range::Outcome;
using type::v1::Decision;

namespace {

constexpr uint32_t kRangesListed = 100;
constexpr uint32_t kRangesListedMax = 1000;
constexpr size_t kDecisionsListed = 100;
// The list ends earlier if its keys are long: gRPC clients accept 4 MiB.
constexpr size_t kRangeBytesMax = 3 << 20;

double RequestsOf(const RangeActivity& activity) {
  return activity.load().reads_per_second() + activity.load().writes_per_second();
}

}  // namespace

struct ClusterLoadCalls::CallState {
  CallId id = 0;
  size_t limit = 0;
  int remaining = 0;  // Counts the stores that have not answered.
  std::vector<admin::v1::StoreStatus> stores;
  std::map<uint64_t, RangeActivity> ranges;
  std::vector<Decision> decisions;
};

ClusterLoadCalls::ClusterLoadCalls(const FrontOptions& options, CallTable* calls,
                                   Dispatcher* dispatcher, client::Router* router)
    : options_(options), calls_(calls), dispatcher_(dispatcher), router_(router) {}

void ClusterLoadCalls::List(const ClockReading& now, CallId id, const absl::Cord& request,
                            Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::ListLoadsRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  auto state = std::make_shared<CallState>();
  state->id = id;
  state->limit = wanted->limit() == 0 ? kRangesListed : std::min(wanted->limit(), kRangesListedMax);
  for (const type::v1::StoreDescriptor& store : router_->Stores()) {
    state->stores.emplace_back();
    *state->stores.back().mutable_store() = store;
  }
  state->remaining = static_cast<int>(state->stores.size());
  for (int index = 0; index < static_cast<int>(state->stores.size()); ++index) {
    RangeCall call;
    call.kind = ForwardKind::kStoreLoad;
    call.store = StoreId(state->stores[static_cast<size_t>(index)].store().store_id());
    call.deadline = std::min(deadline, now.boot + options_.status_wait);
    dispatcher_->Send(now, std::move(call),
                      [this, state, index](const ClockReading&, const RangeAnswer& answer) {
                        AddReport(state, index, answer);
                        if (--state->remaining == 0) Finish(*state);
                      });
  }
  if (state->stores.empty()) Finish(*state);
}

void ClusterLoadCalls::AddReport(const std::shared_ptr<CallState>& state, int index,
                                 const RangeAnswer& answer) {
  type::v1::StoreLoad load;
  if (answer.response.outcome != Outcome::kOk ||
      !load.ParseFromString(std::string(answer.response.body))) {
    return;
  }
  for (const type::v1::RangeLoad& one : load.ranges()) {
    RangeActivity activity;
    *activity.mutable_load() = one;
    activity.mutable_route()->mutable_range()->set_range_id(one.range_id());
    activity.mutable_route()->set_leader_store_id(load.store_id());
    if (const auto* range = router_->Find(one.range_id()); range != nullptr) {
      *activity.mutable_route()->mutable_range() = *range;
    }
    const auto known = state->ranges.find(one.range_id());
    if (known == state->ranges.end() || RequestsOf(known->second) < RequestsOf(activity)) {
      state->ranges[one.range_id()] = std::move(activity);
    }
  }
  for (const Decision& decision : load.decisions()) state->decisions.push_back(decision);
  admin::v1::StoreStatus& status = state->stores[static_cast<size_t>(index)];
  status.set_reachable(true);
  status.set_replicas(load.replicas());
  status.set_leaders(load.leaders());
  load.clear_ranges();
  load.clear_decisions();
  load.clear_lagging_range_ids();
  load.clear_lagging_store_ids();
  load.clear_supporting_store_ids();
  load.clear_merge_wishes();
  *status.mutable_load() = std::move(load);
}

void ClusterLoadCalls::Finish(const CallState& state) {
  admin::v1::ListLoadsResponse response;
  std::vector<RangeActivity> ranges;
  for (const auto& [id, activity] : state.ranges) ranges.push_back(activity);
  std::stable_sort(ranges.begin(), ranges.end(),
                   [](const RangeActivity& one, const RangeActivity& other) {
                     return RequestsOf(one) > RequestsOf(other);
                   });
  if (ranges.size() > state.limit) ranges.resize(state.limit);
  std::vector<Decision> decisions = state.decisions;
  std::stable_sort(
      decisions.begin(), decisions.end(),
      [](const Decision& one, const Decision& other) { return one.at_ms() > other.at_ms(); });
  std::map<uint64_t, Decision> last;
  for (const Decision& decision : decisions) last.emplace(decision.range_id(), decision);
  size_t bytes = 0;
  for (RangeActivity& activity : ranges) {
    const auto it = last.find(activity.load().range_id());
    if (it != last.end()) *activity.mutable_last_decision() = it->second;
    bytes += activity.ByteSizeLong();
    if (bytes > kRangeBytesMax) break;
    *response.add_ranges() = std::move(activity);
  }
  if (decisions.size() > kDecisionsListed) decisions.resize(kDecisionsListed);
  for (Decision& decision : decisions) *response.add_decisions() = std::move(decision);
  for (const admin::v1::StoreStatus& store : state.stores) *response.add_stores() = store;
  calls_->Finish(state.id, OkResult(response));
}

}  // namespace rasputin::server
