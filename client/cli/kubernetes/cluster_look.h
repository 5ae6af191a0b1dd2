// Looks at the stores of a cluster from the pod of one of them.
//
// The pod's own node says which store it is. After that the other nodes are asked, because a node
// whose store has left the cluster answers nothing. The class blocks, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_CLUSTER_LOOK_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_CLUSTER_LOOK_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/admin.h"
#include "client/cli/kubernetes/pod_stop.h"
#include "client/client_options.h"

namespace rasputin::client::kubernetes {

class ClusterLook {
 public:
  // The first of the endpoints must be the pod's own node, whose directory is `storage_dir`.
  ClusterLook(ClientOptions own_node, std::string storage_dir);

  // Does what StopPorts::look describes.
  absl::StatusOr<ClusterView> Look();

 private:
  // Asks the further stores if the first one has failed or left.
  absl::StatusOr<admin::v1::GetStatusResponse> AskOwnNode() const;
  absl::Status FindOwnStore();
  // Fails if another cluster answers, and then has the next look begin at another address [L-18].
  absl::StatusOr<admin::v1::ListStoresResponse> ListOwnStores();

  ClientOptions own_node_;
  const std::string storage_dir_;
  ClientOptions all_nodes_;
  uint64_t own_store_ = 0;
  std::string node_name_;
  std::optional<Admin> others_;
};

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_CLUSTER_LOOK_H_
