// See cluster_flags.h.

#include "server/os/flags/cluster_flags.h"

#include <algorithm>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "server/os/flags/flag_table.h"

namespace rasputin::server {
namespace {

// The flags that begin with "split-" belong here too.
constexpr absl::string_view kClusterFlags[] = {
    "autopilot",      "clock-distance-max-us",    "compare-interval-seconds",
    "first-replicas", "group-stall-seconds",      "history-age-max-seconds",
    "history-yields", "merge-age-seconds",        "metric-series-max",
    "moves-max",      "moves-per-store-max",      "object-upload-seconds",
    "placement",      "store-dead-after-seconds", "subscription-hold-seconds",
    "transfers-max"};

std::map<std::string, Flag> FlagsBySetting() {
  std::map<std::string, Flag> flags;
  for (const Flag& flag : AllFlags()) {
    if (IsClusterFlag(flag.name)) {
      flags[flag.name == "first-replicas" ? "replicas" : flag.name] = flag;
    }
  }
  return flags;
}

}  // namespace

bool IsClusterFlag(const std::string& name) {
  return absl::StartsWith(name, "split-") ||
         std::count(std::begin(kClusterFlags), std::end(kClusterFlags), name) > 0;
}

std::map<std::string, std::string> SettingsOf(const Flags& flags) {
  std::map<std::string, std::string> settings;
  for (const auto& [name, flag] : FlagsBySetting()) {
    settings[name] = flag.is_on == nullptr ? flag.get(flags) : flags.*flag.is_on ? "true" : "false";
  }
  return settings;
}

absl::StatusOr<std::string> ParseSetting(const std::string& name, const std::string& text) {
  const std::map<std::string, Flag> known = FlagsBySetting();
  Flags flags;
  const std::string wrong =
      known.contains(name) ? known.at(name).set(text, &flags) : "is no setting";
  if (!wrong.empty()) return absl::InvalidArgumentError(absl::StrCat(name, " ", wrong));
  return SettingsOf(flags).at(name);
}

Flags WithSettings(Flags flags, const std::map<std::string, std::string>& settings) {
  for (const auto& [name, flag] : FlagsBySetting()) {
    if (settings.contains(name)) flag.set(settings.at(name), &flags);
  }
  return flags;
}

}  // namespace rasputin::server
