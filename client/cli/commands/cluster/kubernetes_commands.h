// The commands `kubernetes start` and `stop`, a pod's init container and its preStop hook.
//
// They take the pod's name and the API server's address from the environment, and return the exit
// code. client/cli/kubernetes has the logic, and docs/operate/kubernetes.md describes the whole.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_KUBERNETES_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_KUBERNETES_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int KubernetesStart(const Context& context);
int KubernetesStop(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_KUBERNETES_COMMANDS_H_
