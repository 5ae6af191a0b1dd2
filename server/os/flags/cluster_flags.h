// Names the flags that are settings of the whole cluster, and translates between the two.
//
// A flag belongs here if a leader acts on it for other nodes too. The flags of leases do not,
// because a node needs them before it can read anything. The functions are pure.

#ifndef RASPUTIN_SERVER_OS_FLAGS_CLUSTER_FLAGS_H_
#define RASPUTIN_SERVER_OS_FLAGS_CLUSTER_FLAGS_H_

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

bool IsClusterFlag(const std::string& name);

// Returns what the flags ask for, by the names of the settings.
std::map<std::string, std::string> SettingsOf(const Flags& flags);

// Returns the value in the form of SettingsOf, or INVALID_ARGUMENT.
absl::StatusOr<std::string> ParseSetting(const std::string& name, const std::string& text);

// A setting that this program cannot read leaves its flag as it is.
Flags WithSettings(Flags flags, const std::map<std::string, std::string>& settings);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_CLUSTER_FLAGS_H_
