// The command `doctor`, which lists what needs an operator.
//
// It returns an exit code, and has written its result.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_DOCTOR_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_DOCTOR_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int Doctor(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_DOCTOR_COMMAND_H_
