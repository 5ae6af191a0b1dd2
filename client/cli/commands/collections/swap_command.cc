// The command `collection swap` [R-38].
//
// It turns each name into NAME@ID before it asks, so the answer holds for the collections that the
// question has described.

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "api/restores/closed_name.h"
#include "api/restores/swap_rule.h"
#include "client/admin.h"
#include "client/cli/backup/backup_client.h"
#include "client/cli/commands/collections/collection_losses.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/copied_flags.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/question.h"

namespace rasputin::client {
namespace {

// Both lists are in the order of the operands.
struct SwapOrder {
  backup::service::SwapCollectionsRequest request;
  std::vector<type::v1::Collection> sides;
};

// An id finds its collection under any name, because a repeated swap has changed that.
absl::StatusOr<SwapOrder> ReadSwapOrder(const Context& context) {
  const auto listed = Admin(context.options).ListCollections();
  if (!listed.ok()) return listed.status();
  SwapOrder order;
  order.request.set_revoke_leases(context.line.Has("revoke-leases"));
  for (const std::string& operand : context.line.operands()) {
    const std::string name(api::NameWithoutId(operand));
    uint64_t id = 0;
    const bool has_id = name != operand && absl::SimpleAtoi(operand.substr(name.size() + 1), &id);
    const auto found = std::ranges::find_if(listed->collections(), [&](const auto& one) {
      return has_id ? one.id() == id : one.name() == operand;
    });
    if (found == listed->collections().end()) {
      return absl::NotFoundError(
          absl::StrCat("there is no collection ", Show(operand, /*hex=*/false),
                       ": see `rasputin collection ls`; nothing was swapped"));
    }
    order.sides.push_back(*found);
    order.request.add_names(absl::StrCat(name, "@", found->id()));
  }
  return order;
}

template <typename Names>
std::string SwapCommandText(const Context& context, const Names& names) {
  return absl::StrCat("rasputin collection swap ", absl::StrJoin(names, " "),
                      context.line.Has("revoke-leases") ? " --revoke-leases" : "",
                      FlagsToCopy(context.line));
}

int ReportSwap(const Context& context, const SwapOrder& order, uint64_t leases_revoked) {
  Json json;
  std::string text;
  std::vector<std::string> names;
  for (size_t i = 0; i < order.sides.size(); ++i) {
    const std::string name(api::NameWithoutId(order.request.names(static_cast<int>(i))));
    const uint64_t id = order.sides[i ^ 1U].id();
    json["collections"].push_back({{"name", name}, {"id", id}});
    absl::StrAppend(&text, "collection ", name, " now has id ", id, "\n");
    names.push_back(absl::StrCat(name, "@", id));
  }
  json["leases_revoked"] = leases_revoked;
  if (leases_revoked != 0)
    absl::StrAppend(&text, Counted(leases_revoked, "client lease"), " ended\n");
  const std::string undo = SwapCommandText(context, names);
  json["undo"] = undo;
  context.Write(json, absl::StrCat(text, "to swap back: ", undo, "\n"));
  return kDone;
}

int FailSwap(const Context& context, const SwapOrder& order, const absl::Status& error) {
  context.Note(absl::StrReplaceAll(ExplainError(error, /*mutation=*/true),
                                   {{"revoke_leases", "--revoke-leases"}}));
  const ExitCode code = ExitCodeOf(error, /*mutation=*/true);
  if (code != kRefused) {
    context.Note("a repetition without ids could swap back, but this one is safe: " +
                 SwapCommandText(context, order.request.names()));
  }
  return code;
}

}  // namespace

int CollectionSwap(const Context& context) {
  if (context.line.operands().size() % 2 != 0) {
    return context.FailUsage(absl::InvalidArgumentError(absl::StrCat(
        "a swap takes pairs of names, and has got ", context.line.operands().size(), " names")));
  }
  const absl::StatusOr<SwapOrder> order = ReadSwapOrder(context);
  if (!order.ok()) return context.Fail(order.status(), /*mutation=*/false);
  if (api::IsSwapped(order->request, order->sides)) {
    context.Note("these collections were swapped already, so nothing was changed");
    return ReportSwap(context, *order, /*leases_revoked=*/0);
  }
  const absl::Status allowed = api::CheckSwap(order->request, order->sides);
  if (!allowed.ok()) return context.Fail(allowed, /*mutation=*/false);
  const auto measure = [&] { return LossOfSwap(context, order->sides); };
  if (const std::optional<int> refused = Confirm(context, measure)) return *refused;
  const auto swapped = backup::BackupClient(context.options).Swap(order->request);
  if (!swapped.ok()) return FailSwap(context, *order, swapped.status());
  return ReportSwap(context, *order, swapped->leases_revoked());
}

}  // namespace rasputin::client
