// The driver's commands for subscriptions, watches and client leases.

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/recipes/follow_key.h"
#include "tests/clients/cpp/commands.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {
namespace {

using Result = absl::StatusOr<Json>;
using std::chrono::milliseconds;

Json ChangeJson(const change::v1::Change& change) {
  Json shown = Pick(change, {"key", "value", "version", "deleted", "expired"});
  shown["transaction"] = change.transaction();
  shown["previous"] = change.has_previous()
                          ? Pick(change.previous(), {"value", "version", "expires", "lease_id"})
                          : Json();
  return shown;
}

// The protocol's `after` is a position here.
template <typename Request>
Request RequestOfSubscriber(Json command) {
  Request request;
  request.set_position(command.value("after", ""));
  request.set_name(command.value("subscriber", ""));
  command["after"] = NumberIn(command, "after_version");
  FillInterval(command, &request);
  return request;
}

Result Subscribe(const Invocation& call) {
  const auto request = RequestOfSubscriber<change::v1::SubscribeRequest>(call.command);
  call.state.iterator.reset();
  std::unique_ptr<client::Subscription> batches = call.clients->keys.OpenSubscription(request);
  if (request.after() == 0 && request.position().empty() && !batches->Begin().ok()) {
    return batches->Begin();
  }
  client::Subscription* const subscription = batches.get();
  const auto receipts = std::make_shared<std::vector<std::string>>();
  Result opened = call.Open<change::v1::SubscribeResponse>(
      std::move(batches),
      [subscription, receipts, named = !request.name().empty()](const auto& batch, auto* items) {
        if (named) receipts->push_back(subscription->Receipt());
        Json& item = items->emplace_back(Pick(batch, {"complete_to", "position"}));
        item["changes"] = Json::array();
        for (const auto& change : batch.changes()) item["changes"].push_back(ChangeJson(change));
      });
  call.state.iterator->acknowledge = [subscription, receipts](size_t back) {
    return subscription->Acknowledge(
        back < receipts->size() ? (*receipts)[receipts->size() - 1 - back] : "");
  };
  return opened;
}

Result Acknowledge(const Invocation& call) {
  return NoResult(call.state.iterator->acknowledge(NumberIn(call.command, "back")));
}

Json SubscriberJson(const change::v1::Subscriber& subscriber) {
  Json shown = Pick(subscriber, {"user", "start", "end", "complete_to", "lag_ms"});
  shown["subscriber"] = subscriber.name();
  return shown;
}

Result CreateSubscriber(const Invocation& call) {
  const auto made = call.clients->keys.CreateSubscriber(
      RequestOfSubscriber<change::v1::CreateSubscriberRequest>(call.command));
  if (!made.ok()) return made.status();
  return SubscriberJson(*made);
}

Result ListSubscribers(const Invocation& call) {
  const auto found = call.clients->keys.ListSubscribers(call.command.value("collection", ""));
  if (!found.ok()) return found.status();
  Json list = Json::array();
  for (const auto& subscriber : found->subscribers()) list.push_back(SubscriberJson(subscriber));
  return list;
}

Result RemoveSubscriber(const Invocation& call) {
  auto request = call.As<change::v1::RemoveSubscriberRequest>();
  request.set_name(call.command.value("subscriber", ""));
  const absl::StatusOr<bool> found = call.clients->keys.RemoveSubscriber(std::move(request));
  if (!found.ok()) return found.status();
  return Json{{"found", *found}};
}

Result Watch(const Invocation& call) {
  return call.Open(OpenKeyStates(call.clients->keys, call.command.value("collection", ""),
                                 BytesIn(call.command, "key")),
                   [key = call.command["key"]](const auto& state, auto* items) {
                     items->push_back(EntryJson(key, state));
                   });
}

Result WaitForChange(const Invocation& call) {
  change::v1::WatchRequest request;
  FillInterval(call.command, &request);
  if (Has(call.command, "prefix")) {
    request.set_key(BytesIn(call.command, "prefix"));
    request.set_to_end(request.end().empty());
  }
  return Pick(call.clients->keys.Watch(request, {nullptr, EndOfWait(call.command)}),
              {"changed", "version"});
}

Result Grant(const Invocation& call) {
  auto keeper = client::LeaseKeeper::Grant(
      &call.state.clients->keys, milliseconds(NumberIn(call.command, "ttl_ms")), call.options);
  if (!keeper.ok()) return keeper.status();
  call.state.lease = *std::move(keeper);
  return Json{{"lease", call.state.lease->id()}};
}

Result Lost(const Invocation& call) {
  call.state.lease->lost().Await(EndOfWait(call.command));
  return Json(!call.state.lease->status().ok());
}

Result Revoke(const Invocation& call) { return NoResult(call.state.lease->Revoke(call.options)); }

Result Abandon(const Invocation& call) {
  call.state.lease->GiveUp(absl::CancelledError("the driver has abandoned the lease"));
  return Json();
}

Result DescribeLease(const Invocation& call) {
  const auto lease = call.clients->keys.GetLease(NumberIn(call.command, "lease"));
  if (!lease.ok()) return lease.status();
  Json result = Pick(*lease, {"ttl_ms", "remaining_ms"});
  result["keys"] = Json::array();
  for (const auto& leased : lease->keys()) result["keys"].push_back(Encoded(leased.key()));
  return result;
}

Result ListLeases(const Invocation& call) {
  Json leases = Json::array();
  lease::v1::ListRequest request;
  do {
    const auto page = call.clients->keys.ListLeases(request);
    if (!page.ok()) return page.status();
    for (const auto& one : page->leases()) leases.push_back(Pick(one, {"lease_id", "ttl_ms"}));
    request.set_after(page->next_after());
  } while (request.after() != 0);
  return leases;
}

}  // namespace

std::chrono::steady_clock::time_point EndOfWait(const Json& command) {
  if (!Has(command, "wait_ms")) return std::chrono::steady_clock::time_point::max();
  return std::chrono::steady_clock::now() + milliseconds(NumberIn(command, "wait_ms"));
}

DriverCommands ChangeCommands() {
  constexpr auto kReads = DriverCommand::kReads;
  return {{"subscribe", {kReads, Subscribe}},
          {"acknowledge", {DriverCommand::kWrites, Acknowledge}},
          {"create_subscriber", {DriverCommand::kWrites, CreateSubscriber}},
          {"list_subscribers", {kReads, ListSubscribers}},
          {"remove_subscriber", {DriverCommand::kWrites, RemoveSubscriber}},
          {"watch", {kReads, Watch}},
          {"wait_for_change", {kReads, WaitForChange}},
          {"lease_grant", {kReads, Grant}},
          {"lease_lost", {kReads, Lost}},
          {"lease_revoke", {DriverCommand::kWrites, Revoke}},
          {"lease_abandon", {kReads, Abandon}},
          {"lease_describe", {kReads, DescribeLease}},
          {"lease_list", {kReads, ListLeases}}};
}

}  // namespace rasputin::tests
