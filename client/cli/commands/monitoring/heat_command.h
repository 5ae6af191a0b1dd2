// The command `top --heatmap`.
//
// It returns an exit code, and has written its result or its error. It needs no quorum, unless a
// collection is named.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_HEAT_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_HEAT_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int TopHeatMap(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_HEAT_COMMAND_H_
