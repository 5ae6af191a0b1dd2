// The commands on what the cluster moves by itself: draining, decommissioning and the plan.
//
// What is wanted is a call for each store. The waiting only watches, and can be repeated.

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/nodes/node_of_store.h"
#include "client/admin.h"
#include "client/cli/commands/cluster/node_list.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/records.h"
#include "client/cli/output/output.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using type::v1::Decision;
using type::v1::StoreState;

constexpr auto kLookPeriod = std::chrono::milliseconds(500);
// A wait that lasts this long says once what stands in its way.
constexpr std::chrono::seconds kExplainAfter(20);
// Without --timeout: a store with much on it takes long.
constexpr auto kWaitMax = std::chrono::hours(24);

// The store or the node that an operator has named.
struct StoresMeant {
  std::string name;
  std::vector<uint64_t> ids;
};

// How far those stores are on their way.
struct StoresOnTheirWay {
  bool listed = false;    // One of them is.
  bool reachable = true;  // All that are listed answer.
  uint64_t ranges = 0;
  uint64_t leaders = 0;
};

absl::StatusOr<StoresOnTheirWay> Look(Admin* admin, const std::vector<uint64_t>& ids) {
  const auto response = admin->ListStores();
  if (!response.ok()) return response.status();
  StoresOnTheirWay now;
  for (const admin::v1::StoreStatus& status : response->statuses()) {
    if (std::count(ids.begin(), ids.end(), status.store().store_id()) == 0) continue;
    now.listed = true;
    now.ranges += status.ranges();
    now.reachable &= status.reachable();
    now.leaders += status.leaders();
  }
  return now;
}

std::string WhatStandsInTheWay(Admin* admin) {
  const auto plan = admin->GetPlan();
  if (!plan.ok())
    return "the cause of the delay is unknown, because the cluster's plan could not be read";
  if (plan->off()) return "nothing is moved: the node that decides has --placement=false";
  if (plan->paused()) return "nothing is moved until `rasputin plan resume`";
  if (plan->obstacles().empty()) return "it goes on by itself";
  std::string text = "in the way:";
  for (const std::string& obstacle : plan->obstacles()) absl::StrAppend(&text, " ", obstacle, ";");
  text.pop_back();
  return text;
}

// Watches until the stores are as wanted, and shows how far they are.
absl::Status Await(const Context& context, Admin* admin, const StoresMeant& meant,
                   StoreState state) {
  const auto end =
      std::chrono::steady_clock::now() +
      (context.line.Has("timeout")
           ? std::chrono::duration_cast<std::chrono::nanoseconds>(context.options.deadline)
           : std::chrono::duration_cast<std::chrono::nanoseconds>(kWaitMax));
  const bool drains = state == type::v1::STORE_STATE_DRAINING;
  Progress progress(context, drains ? "leaderships handed over" : "replicas moved");
  auto explain_at = std::chrono::steady_clock::now() + kExplainAfter;
  for (uint64_t total = 0;;) {
    const absl::StatusOr<StoresOnTheirWay> now = Look(admin, meant.ids);
    if (!now.ok()) return now.status();
    // What a store that does not answer leads is not known: it must not be stopped for that.
    const bool leads_nothing = now->reachable && now->leaders == 0;
    if (!now->listed || (drains && leads_nothing)) return absl::OkStatus();
    const char* const silence = meant.ids.size() == 1 ? " does not answer" : " has a silent store";
    const std::string text =
        now->reachable ? absl::StrCat(meant.name, " leads ", Counted(now->leaders, "range"),
                                      " and has replicas of ", now->ranges)
                       : absl::StrCat(meant.name, silence, "; it has replicas of ",
                                      Counted(now->ranges, "range"));
    const uint64_t left = drains ? now->leaders : now->ranges;
    total = std::max(total, left);
    if (now->reachable || !drains) progress.Show(total - left, total);
    context.status_line->SetActivity(now->reachable && total != 0 ? "" : text);
    if (std::chrono::steady_clock::now() + kLookPeriod > end) {
      return absl::DeadlineExceededError(absl::StrCat(text, "; ", WhatStandsInTheWay(admin)));
    }
    if (std::chrono::steady_clock::now() >= explain_at) {
      explain_at = std::chrono::steady_clock::time_point::max();
      context.Note(absl::StrCat(text, "; ", WhatStandsInTheWay(admin)));
    }
    std::this_thread::sleep_for(kLookPeriod);
  }
}

struct StateWish {
  StoreState state;
  const char* begun;
  const char* done;
};

// Waits if that is asked for, and writes `json` with the result.
int ConcludeWish(const Context& context, Admin* admin, const StateWish& wish,
                 const StoresMeant& meant, const admin::v1::DrainStoreResponse& response,
                 Json json) {
  for (const std::string& obstacle : response.obstacles()) context.Note(obstacle);
  // Where nothing is moved, only who says so waits.
  const bool moves = response.obstacles().empty();
  const bool waits = wish.state != type::v1::STORE_STATE_ACTIVE &&
                     (context.line.Has("wait") || (context.streams.terminal && moves));
  if (waits) {
    const absl::Status awaited = Await(context, admin, meant, wish.state);
    if (!awaited.ok()) return context.Fail(awaited, false);
  }
  json["done"] = waits || wish.state == type::v1::STORE_STATE_ACTIVE;
  json["obstacles"] = response.obstacles();
  context.Write(json, absl::StrCat(meant.name, " ", waits ? wish.done : wish.begun, "\n"));
  return kDone;
}

// The command has succeeded, so it does not fail for lack of the list.
void NoteSiblings(const Context& context, Admin* admin, const type::v1::StoreDescriptor& store) {
  const auto listed = admin->ListStores();
  if (!listed.ok()) return;
  std::vector<uint64_t> siblings;
  for (const type::v1::StoreDescriptor& other : listed->stores()) {
    if (api::AreSiblings(store, other) && api::StoreNumberOf(store) != api::StoreNumberOf(other)) {
      siblings.push_back(other.store_id());
    }
  }
  if (siblings.empty()) return;
  context.Note(absl::StrCat(StoreIdsText(siblings), " of the same node ",
                            siblings.size() == 1 ? "stays as it is" : "stay as they are",
                            "; for the whole node, name ", api::NodeOf(store)));
}

int WantOfStore(const Context& context, uint64_t store, const StateWish& wish) {
  Admin admin(context.options);
  const auto response = admin.DrainStore(store, wish.state);
  if (!response.ok()) return context.Fail(response.status(), true);
  NoteSiblings(context, &admin, response->store());
  Json json;
  json["store_id"] = store;
  return ConcludeWish(context, &admin, wish, {absl::StrCat("store ", store), {store}}, *response,
                      json);
}

void RestoreStates(const Context& context, Admin* admin, const NodeStores& changed) {
  for (const admin::v1::StoreStatus* status : changed) {
    const type::v1::StoreDescriptor& before = status->store();
    const auto response = admin->DrainStore(before.store_id(),
                                            std::max(before.state(), type::v1::STORE_STATE_ACTIVE));
    if (response.ok()) continue;
    context.Note(absl::StrCat("store ", before.store_id(), " could not get its former state back (",
                              response.status().message(), "); see `rasputin store ls`"));
  }
}

// The cluster judges each store alone. A sibling that is still active would pass for room, so all
// are drained before one is decommissioned. An empty store leaves at once and for good, so it comes
// last. `changed` gets the stores that may have another state now.
absl::StatusOr<admin::v1::DrainStoreResponse> SetStates(Admin* admin, NodeStores node,
                                                        StoreState state, NodeStores* changed) {
  std::stable_sort(node.begin(), node.end(), [](const auto* one, const auto* other) {
    return one->ranges() > other->ranges();
  });
  std::vector<std::pair<const admin::v1::StoreStatus*, StoreState>> steps;
  for (const admin::v1::StoreStatus* status : node) {
    if (state == type::v1::STORE_STATE_DECOMMISSIONING && node.size() > 1 &&
        status->store().state() <= type::v1::STORE_STATE_ACTIVE) {
      steps.emplace_back(status, type::v1::STORE_STATE_DRAINING);
    }
  }
  for (const admin::v1::StoreStatus* status : node) steps.emplace_back(status, state);
  absl::StatusOr<admin::v1::DrainStoreResponse> last = admin::v1::DrainStoreResponse();
  for (const auto& [status, next] : steps) {
    auto response = admin->DrainStore(status->store().store_id(), next);
    if (absl::IsNotFound(response.status())) continue;  // It has left meanwhile.
    if ((response.ok() || OutcomeIsUnknown(response.status())) &&
        std::count(changed->begin(), changed->end(), status) == 0) {
      changed->push_back(status);
    }
    last = std::move(response);
    if (!last.ok()) break;
  }
  return last;
}

int WantOfNode(const Context& context, const std::string& name, const StateWish& wish) {
  Admin admin(context.options);
  const auto listed = admin.ListStores();
  if (!listed.ok()) return context.Fail(listed.status(), false);
  const absl::StatusOr<NodeStores> node = FindNode(listed->statuses(), name);
  if (!node.ok()) return context.FailUsage(node.status());
  if (wish.state == type::v1::STORE_STATE_DECOMMISSIONING) {
    if (absl::Status one = CheckIsOneNode(*node, name); !one.ok()) return context.FailUsage(one);
  }
  NodeStores changed;
  const auto response = SetStates(&admin, *node, wish.state, &changed);
  if (!response.ok()) {
    RestoreStates(context, &admin, changed);
    return context.Fail(response.status(), true);
  }
  const std::string& address = api::NodeOf(node->front()->store());
  const std::vector<uint64_t> ids = StoreIdsOf(*node);
  Json json;
  json["node"] = address;
  json["store_ids"] = ids;
  const StoresMeant meant = {absl::StrCat("node ", address, " (", StoreIdsText(ids), ")"), ids};
  return ConcludeWish(context, &admin, wish, meant, *response, json);
}

int Want(const Context& context, StoreState state, const char* begun, const char* done) {
  const absl::StatusOr<uint64_t> store = context.line.OperandNumber(0, "STORE");
  if (store.ok()) return WantOfStore(context, *store, {state, begun, done});
  return WantOfNode(context, context.line.Operand(0), {state, begun, done});
}

std::string PlacementOutcomeName(type::v1::DecisionOutcome outcome) {
  switch (outcome) {
    case type::v1::DECISION_OUTCOME_BEGUN:
      return "under way";
    case type::v1::DECISION_OUTCOME_DONE:
      return "done";
    case type::v1::DECISION_OUTCOME_FAILED:
      return "failed";
    default:
      return "planned";
  }
}

Columns PlanColumns(const Decision& decision) {
  return Columns()
      .Add("STATE", "outcome", PlacementOutcomeName(decision.outcome()))
      .Add("RANGE", "range_id", decision.range_id(), OrDash(decision.range_id()))
      .Field("at_ms", decision.at_ms())
      .Add("WHAT AND WHY", "reason", decision.reason(), decision.reason());
}

int SetPaused(const Context& context, bool paused) {
  const auto response = Admin(context.options).SetPlacement(paused);
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["paused"] = paused;
  context.Write(json, paused ? "nothing is moved by itself until `rasputin plan resume`\n"
                             : "the cluster moves replicas and leaderships by itself\n");
  return kDone;
}

}  // namespace

int StoreDrain(const Context& context) {
  return Want(context, type::v1::STORE_STATE_DRAINING,
              "is draining: its leaderships go to other stores", "leads nothing any more");
}

int StoreUndrain(const Context& context) {
  return Want(context, type::v1::STORE_STATE_ACTIVE, "is active", "is active");
}

int StoreDecommission(const Context& context) {
  return Want(context, type::v1::STORE_STATE_DECOMMISSIONING,
              "is being decommissioned: everything on it goes to other stores",
              "is off the list for good");
}

int ShowPlan(const Context& context) {
  const std::string change = context.line.Operand(0);
  if (change == "pause" || change == "resume") return SetPaused(context, change == "pause");
  if (!change.empty()) {
    return context.FailUsage(
        absl::InvalidArgumentError(absl::StrCat("'", change, "' is neither pause nor resume")));
  }
  const auto plan = Admin(context.options).GetPlan();
  if (!plan.ok()) return context.Fail(plan.status(), false);
  Json json;
  json["controller_store_id"] = plan->controller_store_id();
  json["paused"] = plan->paused();
  json["ranges_short"] = plan->ranges_short();
  json["obstacles"] = plan->obstacles();
  std::vector<Columns> rows;
  for (const auto* list : {&plan->under_way(), &plan->planned(), &plan->done()}) {
    for (const Decision& one : *list) rows.push_back(PlanColumns(one));
  }
  const Printout decisions = TableOf(std::move(rows));
  json["decisions"] = decisions.json;
  std::string text =
      absl::StrCat("store ", plan->controller_store_id(), " decides",
                   plan->paused() ? "; paused, nothing is moved until `rasputin plan resume`" : "",
                   "; ranges without all their replicas: ", plan->ranges_short(), "\n");
  for (const std::string& obstacle : plan->obstacles()) {
    absl::StrAppend(&text, "obstacle: ", obstacle, "\n");
  }
  return context.Print({json, text + decisions.text});
}

}  // namespace rasputin::client
