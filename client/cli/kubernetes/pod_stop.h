// Holds back the stop of a pod until its stores have left the cluster, if the pod is scaled away.
// A pod that only restarts is held back while a store of another pod is down, or another pod stops.
//
// It changes nothing in the cluster, and needs only the permission to inspect. It creates the file
// LEAVING, and the pod's node does the rest; server/node/membership/departure.h describes that. So
// it may be killed or repeated at any moment. It blocks, and is for one thread.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_POD_STOP_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_POD_STOP_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/kubernetes/stateful_set.h"

namespace rasputin::client::kubernetes {

struct StoreView {
  uint64_t id = 0;
  bool decommissioning = false;
  uint64_t ranges = 0;
  bool reachable = true;
  std::string node{};  // It is empty in a cluster whose nodes have one store each.
};

struct ClusterView {
  uint64_t own_store = 0;
  std::vector<StoreView> stores;  // It lacks the own store once that is off the list.
  std::string obstacle;           // It says why nothing moves, if that is known.
  std::string own_node{};         // All stores of this node are the pod's, unless it is empty.
  // A range of the pod would have no sound quorum until this store has caught up. It may be 0.
  uint64_t awaited_store = 0;
};

struct StopPorts {
  std::function<absl::StatusOr<Fate>()> ask_for_fate;
  std::function<absl::Status()> mark_leaving;
  // FAILED_PRECONDITION says that the pod's node has no store in service.
  std::function<absl::StatusOr<ClusterView>()> look;
  // These do what StopLock describes.
  std::function<absl::StatusOr<std::string>()> find_stopping_pod;
  std::function<absl::Status()> take_stop_lock;
  std::function<std::chrono::steady_clock::time_point()> now;
  std::function<void()> pause;  // It waits about a second.
  // Reports a sentence, with a fixed name for programs.
  std::function<void(const std::string& sentence, const std::string& event)> say;
};

// Returns when the pod may stop. `patience` limits the attempts to get a first answer from the API
// server, and to find the node's store. After an error the store still belongs to the cluster.
absl::Status AwaitStop(const StopPorts& ports, std::chrono::milliseconds patience);

// Durably creates the file LEAVING in a node's --storage-dir.
absl::Status MarkLeaving(const std::string& storage_dir);

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_POD_STOP_H_
