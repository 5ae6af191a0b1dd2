// The commands of the group `client-lease`.
//
// These are the leases with which keys expire, and not those of leaders.

#include <chrono>
#include <cstdint>
#include <ostream>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/client.h"
#include "client/lease_keeper.h"
#include "client/status.h"
#include "rasputin/lease/v1/lease.pb.h"

namespace rasputin::client {
namespace {

Json LeaseJson(uint64_t id) {
  Json json;
  json["lease_id"] = absl::StrCat(id);
  return json;
}

Columns ListedLeaseColumns(const lease::v1::ListedLease& one) {
  return Columns()
      .Add("ID", "lease_id", absl::StrCat(one.lease_id()))
      .Add("TTL", "ttl_ms", one.ttl_ms(), MillisecondsText(one.ttl_ms()))
      .Add("USER", "user", one.user(), Show(one.user(), /*hex=*/false));
}

// That a lease has ended is an answer, like a missing key.
int FailOn(const Context& context, uint64_t id, const absl::Status& error) {
  if (!absl::IsNotFound(error)) return context.Fail(error, false);
  Json json = LeaseJson(id);
  json["found"] = false;
  context.Write(json, "");
  context.Note(std::string(error.message()));
  return kNo;
}

}  // namespace

int ClientLeaseGrant(const Context& context) {
  const CommandLine& line = context.line;
  if (line.Has("ttl") && !line.operands().empty()) {
    return context.FailUsage(absl::InvalidArgumentError("give either TTL or --ttl"));
  }
  const absl::StatusOr<uint64_t> ttl =
      line.operands().empty() ? MillisecondsFlag(line, "ttl") : LeaseTimeOf(line.Operand(0), "TTL");
  if (!ttl.ok()) return context.FailUsage(ttl.status());
  const auto id = Client(context.options).GrantLease(std::chrono::milliseconds(*ttl));
  if (!id.ok()) return context.Fail(id.status(), false);
  Json json = LeaseJson(*id);
  json["ttl_ms"] = *ttl;
  context.Write(json, absl::StrCat(*id, "\n"));
  return kDone;
}

int ClientLeaseKeepAlive(const Context& context) {
  const absl::StatusOr<uint64_t> id = context.line.OperandNumber(0, "ID");
  if (!id.ok()) return context.FailUsage(id.status());
  Client client(context.options);
  const auto keeper = LeaseKeeper::Keep(&client, *id);
  if (!keeper.ok()) return FailOn(context, *id, keeper.status());
  if (!context.line.Has("once") && (*keeper)->lost().Await(context.options.ends_at)) {
    const absl::Status lost = (*keeper)->status();
    if (absl::IsNotFound(lost)) return FailOn(context, *id, lost);
    context.Note(std::string(lost.message()));
    return kNotReached;
  }
  Json json = LeaseJson(*id);
  json["found"] = true;
  context.Write(json, absl::StrCat("client lease ", *id, " was kept alive\n"));
  return kDone;
}

int ClientLeaseRevoke(const Context& context) {
  const absl::StatusOr<uint64_t> id = context.line.OperandNumber(0, "ID");
  if (!id.ok()) return context.FailUsage(id.status());
  const absl::Status status = Client(context.options).RevokeLease(*id);
  if (!status.ok()) return context.Fail(status, true);
  context.Write(LeaseJson(*id), absl::StrCat("client lease ", *id, " has ended\n"));
  return kDone;
}

int ClientLeaseGet(const Context& context) {
  const absl::StatusOr<uint64_t> id = context.line.OperandNumber(0, "ID");
  if (!id.ok()) return context.FailUsage(id.status());
  Client client(context.options);
  auto response = client.GetLease(*id);
  if (!response.ok()) return FailOn(context, *id, response.status());
  for (std::string token = response->next_page_token(); !token.empty();) {
    const auto page = client.GetLease(*id, token);
    if (!page.ok()) return FailOn(context, *id, page.status());
    response->mutable_keys()->MergeFrom(page->keys());
    response->set_more_keys(page->more_keys());
    token = page->next_page_token();
  }
  const std::string& user = response->user();
  Columns columns(LeaseJson(*id));
  columns.Field("found", true)
      .Add("ttl", "ttl_ms", response->ttl_ms(), MillisecondsText(response->ttl_ms()))
      .Add("remaining", "remaining_ms", response->remaining_ms(),
           MillisecondsText(response->remaining_ms()))
      .Add(user.empty() ? "" : "user", "user", user, Show(user, /*hex=*/false))
      .Field("more_keys", response->more_keys())
      .Field("keys", Json::array());
  for (const lease::v1::LeasedKey& key : response->keys()) {
    Json& one = columns.json()["keys"].emplace_back();
    one["collection"] = key.collection();
    SetBytes(&one, "key", key.key());
    columns.Cell("key", key.collection(), Show(key.key(), context.hex()));
  }
  context.Print(columns.Description());
  if (response->more_keys())
    context.Note(absl::StrCat("the lease has more keys; ", kUpgradeAdvice));
  return kDone;
}

int ClientLeaseLs(const Context& context) {
  Client client(context.options);
  std::ostream& out = *context.streams.out;
  lease::v1::ListRequest request;
  do {
    const auto page = client.ListLeases(request);
    if (!page.ok()) {
      if (request.after() != 0) context.Note("the list is not complete");
      return context.Fail(page.status(), false);
    }
    if (request.after() == 0 && !context.json)
      out << absl::StrJoin(ListedLeaseColumns({}).Headings(), "\t") << "\n";
    for (const lease::v1::ListedLease& one : page->leases()) {
      Columns row = ListedLeaseColumns(one);
      out << (context.json ? row.json().dump() : absl::StrJoin(row.Cells(), "\t")) << "\n";
    }
    request.set_after(page->next_after());
  } while (request.after() != 0 && out.good());
  return kDone;
}

}  // namespace rasputin::client
