// The driver's commands for subscriptions, watches and client leases.

#include <chrono>
#include <string>
#include <utility>

#include "client/recipes/follow_key.h"
#include "tests/clients/cpp/commands.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {
namespace {

using Result = absl::StatusOr<Json>;
using std::chrono::milliseconds;

Result Subscribe(const Invocation& call) {
  change::v1::SubscribeRequest request;
  FillInterval(call.command, &request);
  call.state.iterator.reset();
  auto batches = call.clients->keys.OpenSubscription(request);
  if (request.after() == 0 && !batches->Begin().ok()) return batches->Begin();
  return call.Open(std::move(batches), [](const auto& batch, auto* items) {
    const Json changes = PickEach(batch.changes(), {"key", "value", "version", "deleted"});
    items->push_back({{"complete_to", batch.complete_to()}, {"changes", changes}});
  });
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
