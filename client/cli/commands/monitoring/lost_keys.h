// Shows, for `rasputin doctor`, the keys whose replicas are all on silent stores.
//
// The texts of problems carry no keys. So the bounds are read from the directory, with the
// permissions of the caller. The function blocks for a few seconds at most.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_LOST_KEYS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_LOST_KEYS_H_

#include <string>

#include "client/cli/context/context.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::client {

// Returns a paragraph, and adds `ranges_without_replicas` to `json`. Without such ranges it returns
// nothing. `endpoint` has answered with `problems`.
std::string DescribeLostKeys(const Context& context, const std::string& endpoint,
                             const admin::v1::ListProblemsResponse& problems, Json* json);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_LOST_KEYS_H_
