// See cluster_placement_calls.h.

#include "server/front/services/admin/cluster_placement_calls.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"
#include "range/types/descriptor.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

using range::Outcome;
using type::v1::StoreDescriptor;

namespace {

// The pause between two attempts while the meta range changes its leader.
constexpr Duration kRetryPause = std::chrono::milliseconds(100);

bool IsLeaving(const StoreDescriptor& store) {
  return store.state() == type::v1::STORE_STATE_DECOMMISSIONING;
}

bool IsActive(const StoreDescriptor& store) {
  return store.state() == type::v1::STORE_STATE_UNSPECIFIED ||
         store.state() == type::v1::STORE_STATE_ACTIVE;
}

// Counts the nodes that could hold a replica. A draining store keeps its replicas but takes no new
// ones.
size_t CountNodesFor(const range::RangeDescriptor& range,
                     const std::vector<StoreDescriptor>& stores) {
  std::set<absl::string_view> nodes;
  return std::count_if(stores.begin(), stores.end(), [&](const StoreDescriptor& store) {
    const bool holds = !IsLeaving(store) && api::HasMember(range, store.store_id());
    const std::string& node = api::NodeOf(store);
    return (IsActive(store) || holds) && (node.empty() || nodes.insert(node).second);
  });
}

// Warns in the response unless the controller's plan shows that placement is running.
void WarnOfIdlePlacement(const AnswerOr<admin::v1::GetPlanResponse>& plan,
                         admin::v1::DrainStoreResponse* response) {
  if (!plan.ok()) {
    response->add_obstacles(
        "the store that leads the meta range, and so moves everything, does not answer now");
  } else if (plan->off()) {
    response->add_obstacles(kPlacementIsOff);
  } else if (plan->paused()) {
    response->add_obstacles("placement is paused: nothing is moved until `rasputin plan resume`");
  }
}

}  // namespace

Task<CallResult> ClusterPlacementCalls::GetPlan(OpenCall call, admin::v1::GetPlanRequest) {
  // The router learns the meta range's leader from this read.
  storage::v1::MetaQuery query;
  query.set_placement(true);
  while (true) {
    const auto read = co_await meta_->Query(query, call.deadline);
    if (!read.ok()) co_return ToCallResult(read, *router_);
    const Instant deadline = std::min(call.deadline, now().boot + options_->attempt_wait);
    const std::optional<RangeAnswer> answer = co_await AskController(deadline);
    const bool is_last_attempt = now().boot + kRetryPause >= call.deadline;
    if (answer.has_value() && (answer->ok() || is_last_attempt)) {
      const auto decoded = DecodeAnswer<admin::v1::GetPlanResponse>(*answer);
      if (!decoded.ok()) co_return ToCallResult(decoded, *router_);
      admin::v1::GetPlanResponse plan = *decoded;
      // The controller learns only in its next round that a pause has ended.
      plan.set_paused(plan.paused() && read->placement().paused());
      co_return OkResult(plan);
    }
    if (is_last_attempt) {
      co_return RefuseCall(absl::StatusCode::kDeadlineExceeded,
                           rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
                           "the directory (range 1) has no leader");
    }
    co_await Sleep(kRetryPause);
  }
}

Task<std::optional<RangeAnswer>> ClusterPlacementCalls::AskController(Instant deadline) {
  RangeCall question;
  question.kind = ForwardKind::kPlan;
  question.store = StoreId(router_->Leader(api::kMetaRangeId));
  question.repeatable = true;
  question.deadline = deadline;
  if (!question.store.IsSet()) co_return std::nullopt;
  co_return co_await dispatcher_->Send(std::move(question));
}

Task<CallResult> ClusterPlacementCalls::SetPlacement(OpenCall call,
                                                     admin::v1::SetPlacementRequest request) {
  storage::v1::MetaCommand command;
  command.mutable_set_placement()->set_paused(request.paused());
  const auto result = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  co_return OkResult(admin::v1::SetPlacementResponse());
}

Task<CallResult> ClusterPlacementCalls::DrainStore(OpenCall call,
                                                   admin::v1::DrainStoreRequest request) {
  const auto store = co_await CheckNewState(request.store_id(), request.state(), call.deadline);
  if (!store.ok() && store.refusal.code == absl::StatusCode::kNotFound &&
      request.state() == type::v1::STORE_STATE_DECOMMISSIONING) {
    // Only the meta range can tell a store that has left from one that never was.
    admin::v1::DecommissionStoreRequest retire;
    retire.set_store_id(request.store_id());
    const CallResult retired = co_await DecommissionStore(call, retire);
    admin::v1::DrainStoreResponse gone;
    gone.mutable_store()->set_store_id(request.store_id());
    gone.mutable_store()->set_state(request.state());
    co_return retired.code == absl::StatusCode::kOk ? OkResult(gone) : retired;
  }
  if (!store.ok()) co_return store.refusal;
  storage::v1::MetaCommand command;
  command.mutable_set_store_state()->set_store_id(request.store_id());
  command.mutable_set_store_state()->set_state(request.state());
  const auto result = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);

  // The leader is known, because it has just answered the command.
  const Instant deadline = std::min(call.deadline, now().boot + options_->status_wait);
  const std::optional<RangeAnswer> answer = co_await AskController(deadline);
  const auto plan = DecodeAnswer<admin::v1::GetPlanResponse>(
      answer.value_or(RefusedAnswer(Outcome::kNotLeader, "")));
  admin::v1::DrainStoreResponse response;
  *response.mutable_store() = *store;
  response.mutable_store()->set_state(request.state());
  WarnOfIdlePlacement(plan, &response);
  co_return OkResult(response);
}

Task<RefusalOr<StoreDescriptor>> ClusterPlacementCalls::CheckNewState(uint64_t store_id,
                                                                      type::v1::StoreState state,
                                                                      Instant deadline) {
  if (state != type::v1::STORE_STATE_ACTIVE && state != type::v1::STORE_STATE_DRAINING &&
      state != type::v1::STORE_STATE_DECOMMISSIONING) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "say whether the store is to be active, draining or decommissioned"));
  }
  const auto stores = co_await meta_->ReadStores(deadline);
  if (!stores.ok()) co_return ToCallResult(stores, *router_);
  std::optional<StoreDescriptor> store;
  std::vector<StoreDescriptor> others;
  for (const StoreDescriptor& one : *stores) {
    if (one.store_id() == store_id) {
      store = one;
    } else {
      others.push_back(one);
    }
  }
  if (!store.has_value()) {
    co_return RefuseCall(absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND,
                         absl::StrCat("there is no store ", store_id));
  }
  if (state == type::v1::STORE_STATE_ACTIVE) co_return *store;
  if (std::none_of(others.begin(), others.end(), IsActive)) {
    co_return RefusePrecondition(
        "0 other stores could lead its ranges: add a store, or make one active again, first");
  }
  if (state == type::v1::STORE_STATE_DRAINING) co_return *store;
  const auto refusal = co_await CheckRoomForReplicas(store_id, std::move(others), deadline);
  if (refusal.has_value()) co_return *refusal;
  co_return *store;
}

Task<std::optional<CallResult>> ClusterPlacementCalls::CheckRoomForReplicas(
    uint64_t store, std::vector<StoreDescriptor> others, Instant deadline) {
  const auto is_further = [](const auto& one) { return api::StoreNumberOf(one) > 1; };
  const char* noun = std::any_of(others.begin(), others.end(), is_further) ? "node" : "store";
  for (std::optional<std::string> from = ""; from.has_value();) {
    const auto page = co_await meta_->ReadRanges(*from, deadline);
    if (!page.ok()) co_return ToCallResult(page, *router_);
    for (const auto& range : page->ranges()) {
      const size_t replicas = range::CountFutureVoters(range);
      const size_t left = CountNodesFor(range, others);
      if (!api::HasMember(range, store) || replicas <= left) continue;
      const std::string reason = absl::StrCat(
          left, " ", noun, left == 1 ? "" : "s", " would be left, and range ", range.range_id(),
          " has ", replicas, replicas == 1 ? " replica" : " replicas", ": add a ", noun,
          ", or lower the replication factor, first");
      co_return RefusePrecondition(reason);
    }
    from = MetaClient::NextKey(*page);
  }
  co_return std::nullopt;
}

Task<CallResult> ClusterPlacementCalls::DecommissionStore(
    OpenCall call, admin::v1::DecommissionStoreRequest request) {
  storage::v1::MetaCommand command;
  command.mutable_retire_store()->set_store_id(request.store_id());
  const auto result = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  co_return OkResult(admin::v1::DecommissionStoreResponse());
}

}  // namespace rasputin::server
