// The command `store ok-to-stop`, which asks whether the cluster can do without some stores.
//
// It changes nothing.

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "client/admin.h"
#include "client/cli/commands/cluster/node_list.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

// A mistyped id holds no replica, and must not get a yes for that.
absl::StatusOr<std::vector<uint64_t>> FindStoresToStop(const StoreStatusList& listed,
                                                       const std::string& names) {
  std::vector<uint64_t> ids;
  for (const absl::string_view name :
       absl::StrSplit(names, absl::ByAnyChar(",; "), absl::SkipEmpty())) {
    if (uint64_t id = 0; absl::SimpleAtoi(name, &id)) {
      const auto is_it = [id](const auto& one) { return one.store().store_id() == id; };
      if (std::none_of(listed.begin(), listed.end(), is_it))
        return absl::InvalidArgumentError(
            absl::StrCat("there is no store ", id, ": see `rasputin store ls`"));
      ids.push_back(id);
      continue;
    }
    const absl::StatusOr<NodeStores> node = FindNode(listed, std::string(name));
    if (!node.ok()) return node.status();
    for (const uint64_t id : StoreIdsOf(*node)) ids.push_back(id);
  }
  if (ids.empty()) return absl::InvalidArgumentError("name a store or a node");
  return ids;
}

}  // namespace

int StoreOkToStop(const Context& context) {
  Admin admin(context.options);
  const auto status = admin.GetStatus();
  if (!status.ok()) return context.Fail(status.status(), false);
  const auto ids = FindStoresToStop(status->stores(), context.line.Operand(0));
  if (!ids.ok()) return context.FailUsage(ids.status());
  const auto verdict = admin.CheckStop(*ids);
  if (!verdict.ok()) return context.Fail(verdict.status(), false);
  const Json json = {
      {"store_ids", *ids}, {"ok", verdict->may_stop()}, {"obstacle", verdict->obstacle()}};
  context.Write(json, verdict->may_stop()
                          ? "yes: every range keeps a quorum of sound replicas\n"
                          : absl::StrCat("no: ", verdict->obstacle(), "; see `rasputin doctor`\n"));
  return verdict->may_stop() ? kDone : kNo;
}

}  // namespace rasputin::client
