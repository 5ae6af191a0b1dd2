// The commands `store withdraw` and `store audit`.
//
// The first makes all stores withdraw the lease promises that they gave to a store that is proved
// dead. A wrong withdrawal allows stale reads, so it demands a confirmation and prints a warning.
// The second prints the audit log of each store, which records such interventions.

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

constexpr char kConfirmationFlag[] = "i-proved-that-this-store-is-dead";
constexpr char kWarning[] =
    "if it is alive it may serve STALE READS for about a lease; writes are never lost";

// Returns USER@HOST for the audit log.
std::string OperatorName() {
  const char* user = std::getenv("USER");
  std::array<char, 65> host{};
  if (gethostname(host.data(), host.size() - 1) != 0) host[0] = '\0';
  const std::string name =
      absl::StrCat(user == nullptr ? "uid " : user, user == nullptr ? absl::StrCat(getuid()) : "",
                   "@", host.data());
  return Show(name.substr(0, 200), /*hex=*/false);  // The field takes only valid UTF-8.
}

const char* OutcomeText(admin::v1::WithdrawalOutcome outcome) {
  switch (outcome) {
    case admin::v1::WITHDRAWAL_OUTCOME_WITHDRAWN:
      return "withdrawn";
    case admin::v1::WITHDRAWAL_OUTCOME_NOTHING_PROMISED:
      return "nothing promised";
    case admin::v1::WITHDRAWAL_OUTCOME_REFUSED:
      return "REFUSED";
    case admin::v1::WITHDRAWAL_OUTCOME_NOT_REACHED:
      return "not reached";
    default:
      return "unknown";
  }
}

}  // namespace

int StoreWithdraw(const Context& context) {
  const absl::StatusOr<uint64_t> store = context.line.OperandNumber(0, "STORE");
  if (!store.ok()) return context.FailUsage(store.status());
  if (context.line.Text(kConfirmationFlag) != absl::StrCat(*store)) {
    return context.FailUsage(absl::InvalidArgumentError(absl::StrCat(
        "store ", *store, " must be proved dead (its process gone, or its machine off); ", kWarning,
        ". If it is proved, add --", kConfirmationFlag, "=", *store)));
  }
  admin::v1::WithdrawPromisesRequest request;
  request.set_store_id(*store);
  request.set_proved_dead_store_id(*store);
  request.set_asked_by(OperatorName());
  const auto response = Admin(context.options).WithdrawPromises(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  context.Print(ListOf(response->stores(), [](const admin::v1::StoreWithdrawal& one) {
    return Columns()
        .Add("STORE", "store_id", one.store_id())
        .Add("PROMISES", "outcome", OutcomeText(one.outcome()))
        .Add("WHY", "message", one.message());
  }));
  const bool refused = std::any_of(
      response->stores().begin(), response->stores().end(),
      [](const auto& one) { return one.outcome() == admin::v1::WITHDRAWAL_OUTCOME_REFUSED; });
  context.Note(absl::StrCat(
      refused ? "the stores that refused changed nothing; on the others, store " : "store ", *store,
      " was treated as dead because you said so: ", kWarning));
  return refused ? kRefused : kDone;
}

int StoreAudit(const Context& context) {
  const auto response = Admin(context.options).ListAudit();
  if (!response.ok()) return context.Fail(response.status(), false);
  Json json = Json::array();
  std::string text;
  for (const admin::v1::StoreAudit& store : response->stores()) {
    Json one;
    one["store_id"] = store.store_id();
    one["reachable"] = store.reachable();
    one["lines"] = Json::array();
    const std::string name = absl::StrCat("store ", store.store_id(), ": ");
    if (!store.reachable()) absl::StrAppend(&text, name, "does not answer\n");
    if (store.reachable() && store.lines().empty()) absl::StrAppend(&text, name, "nothing\n");
    for (const std::string& line : store.lines()) {
      one["lines"].push_back(line);
      absl::StrAppend(&text, name, line, "\n");
    }
    json.push_back(std::move(one));
  }
  context.Write(json, text);
  return kDone;
}

}  // namespace rasputin::client
