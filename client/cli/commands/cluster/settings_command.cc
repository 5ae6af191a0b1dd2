// The command `cluster settings`, which lists or changes the settings of the cluster.
//
// The server knows their names and values.

#include <string>
#include <vector>

#include "client/admin.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

int WriteSettings(const Context& context, const std::vector<type::v1::Setting>& settings) {
  return context.Print(ListOf(settings, [](const type::v1::Setting& one) {
    return Columns()
        .Add("SETTING", "name", one.name())
        .Add("VALUE", "value", one.value())
        .Add("CHANGED BY", "pinned", one.pinned(), one.pinned() ? "command" : "flags or command");
  }));
}

}  // namespace

int ClusterSettings(const Context& context) {
  const std::string name = context.line.Operand(0);
  const std::string value = context.line.Operand(1);
  const bool resets = context.line.Has("reset");
  if (name.empty() ? resets || !context.line.operands().empty() : resets != value.empty()) {
    return context.FailUsage(absl::InvalidArgumentError(
        "give NAME with either VALUE or --reset, or nothing for the list"));
  }
  Admin admin(context.options);
  if (name.empty()) {
    const auto list = admin.ListSettings();
    if (!list.ok()) return context.Fail(list.status(), false);
    return WriteSettings(context, {list->settings().begin(), list->settings().end()});
  }
  const auto changed = admin.ChangeSetting(name, value);
  return changed.ok() ? WriteSettings(context, {changed->setting()})
                      : context.Fail(changed.status(), true);
}

}  // namespace rasputin::client
