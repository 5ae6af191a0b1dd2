// Serves --init-permit, the file that lets a node create its cluster once, without an operator.
//
// Seeds that have all lost their disks look exactly like new ones. So whoever starts them must
// remember elsewhere that a cluster was made, and never make the file a second time. In Kubernetes,
// `rasputin kubernetes start` does that. The functions are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_INIT_PERMIT_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_INIT_PERMIT_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

// Returns FAILED_PRECONDITION if `path` names a permit, and that is missing.
absl::Status CheckInitPermit(const std::string& path);

// If the permit exists, repeats `init` on the scheduler until it succeeds, and deletes the permit.
void UseInitPermit(const std::string& path, WorkScheduler* scheduler,
                   std::function<absl::Status()> init);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_INIT_PERMIT_H_
