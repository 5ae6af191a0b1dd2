// Finds, for `rasputin doctor`, the collections whose restore has not ended.
//
// A restore is a client's work, of which the nodes know nothing. So its notes are read here, in the
// collections that the caller may see. The function blocks for a few seconds at most.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_UNFINISHED_RESTORES_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_UNFINISHED_RESTORES_H_

#include <string>

#include "client/cli/context/context.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::client {

// Adds the problem `restore-unfinished` if there are such collections. `endpoint` has answered with
// `problems`. If one of those is an outage, nothing is read, because the reads might have to wait.
// Damaged collections are left out, because the nodes report them.
void AddUnfinishedRestores(const Context& context, const std::string& endpoint,
                           admin::v1::ListProblemsResponse* problems);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_UNFINISHED_RESTORES_H_
