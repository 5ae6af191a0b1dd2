// Asks the user's endpoints side by side, so that one that hangs does not hold up the answer.
//
// Each endpoint has a short head start over the next one. No other address is contacted. This is
// only for calls that change nothing.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_RACE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_RACE_H_

#include <cstddef>
#include <functional>
#include <optional>

#include "client/admin.h"
#include "client/client_options.h"

namespace rasputin::client {

// `ask` runs on a thread of its own for each endpoint, with its index and an Admin that knows only
// this endpoint. It returns whether it got a useful answer, and the first one cancels the others.
// Returns the index of that one, or nothing if all were asked in vain.
std::optional<size_t> RaceEndpoints(const ClientOptions& options,
                                    const std::function<bool(size_t, Admin*)>& ask);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_RACE_H_
