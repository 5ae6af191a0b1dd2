// Asks the cluster for the names and ids with which a shell completes a word.
//
// It blocks until the deadline of the options at most. Nobody reads errors during a completion, so
// a failure gives no values.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_VALUE_LOOKUP_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_VALUE_LOOKUP_H_

#include <string>
#include <vector>

#include "client/cli/syntax/command_line.h"
#include "client/client_options.h"

namespace rasputin::client {

std::vector<std::string> LookUpValues(const ClientOptions& options, const ValueRow& row);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_VALUE_LOOKUP_H_
