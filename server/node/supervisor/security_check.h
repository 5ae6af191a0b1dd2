// Refuses a start that would weaken or cut off a secured store, and makes a single node's secret.
//
// It runs before any port opens or any directory is locked, and a refusal changes no file.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_SECURITY_CHECK_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_SECURITY_CHECK_H_

#include <vector>

#include "absl/status/status.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

// `stores` is the result of LayOutStores. An error is one sentence for the user.
absl::Status PrepareSecurity(const Flags& node, const std::vector<Flags>& stores);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_SECURITY_CHECK_H_
