// See settings_command.h.

#include "client/cli/cluster/settings_command.h"

#include <string>
#include <vector>

#include "client/admin.h"
#include "client/cli/context/exit_code.h"
#include "client/output/output.h"

namespace rasputin::client {
namespace {

int WriteSettings(const Context& context, const std::vector<type::v1::Setting>& settings) {
  Json json = Json::array();
  std::vector<std::vector<std::string>> rows = {{"SETTING", "VALUE", "CHANGED BY"}};
  for (const type::v1::Setting& one : settings) {
    json.push_back({{"name", one.name()}, {"value", one.value()}, {"pinned", one.pinned()}});
    rows.push_back({one.name(), one.value().empty() ? "-" : one.value(),
                    one.pinned() ? "command" : "flags or command"});
  }
  context.Write(json, AlignedTable(rows));
  return kDone;
}

}  // namespace

int ClusterSettings(const Context& context) {
  const std::string name = context.line.Operand(0);
  const std::string value = context.line.Operand(1);
  const bool resets = context.line.Has("reset");
  if (name.empty() ? resets : resets != value.empty()) {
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
