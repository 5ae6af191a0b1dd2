// Finds out from a pod's own StatefulSet whether the pod is removed for good, and which volume the
// backups need.
//
// Kubernetes stops a pod in the same way for a restart and for a scale-down, so the pod has to
// compare its ordinal with the wanted number. Only the functions that take an ApiServer read files
// and use the network. The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_STATEFUL_SET_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_STATEFUL_SET_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/storage/s3/http.h"

namespace rasputin::client::kubernetes {

struct Pod {
  std::string stateful_set;
  int64_t ordinal = 0;
  int64_t seeds = 3;  // This many first pods are the cluster's seeds.
};

enum class Fate : uint8_t {
  kWanted = 1,      // The pod will be started again.
  kScaledAway = 2,  // The pod is beyond the number, and the seeds stay.
  // The set is deleted or loses a seed. Nobody may be left to take the replicas, so they stay.
  kSetStops = 3,
};

struct ApiServer {
  std::string host;
  int port = 0;
  std::string account_dir;  // It holds the files token, ca.crt and namespace.
};

// Splits a name such as "rasputin-4".
absl::StatusOr<Pod> PodOfName(const std::string& name);

// Judges by the API server's answer for the set. UNAVAILABLE says that it is worth asking again.
absl::StatusOr<Fate> FateOf(const Pod& pod, const storage::HttpAnswer& answer);

// Asks once, for at most 5 s, for an object of the pod's namespace, such as "configmaps/a" of the
// API "api/v1". An empty `object` is the namespace itself. It reads the account's files each time,
// because they are renewed. It trusts only the account's authority, follows no redirection and uses
// no proxy, so the token goes nowhere else. UNAVAILABLE says that another attempt may succeed.
absl::StatusOr<storage::HttpAnswer> AskForObject(const ApiServer& server, const std::string& api,
                                                 const std::string& object,
                                                 const std::string& merge_patch);

// Asks once for the pod's set and namespace, and judges by the answers.
absl::StatusOr<Fate> AskForFate(const ApiServer& server, const Pod& pod);

// Creates the claim that the set's annotation "rasputin-backup-claim" names, unless it exists. It
// gets the storage class of the nodes' volumes, and twice their size. It is in no manifest and has
// no owner, so it outlives the cluster. Returns a sentence if it has made the claim, and else "".
absl::StatusOr<std::string> ClaimBackupVolume(const ApiServer& server, const Pod& pod);

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_STATEFUL_SET_H_
