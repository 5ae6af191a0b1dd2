// Finds the leaders of the systems that the benchmark knows, Rasputin and etcd, and splits ranges.
//
// The calls block. Split is thread-safe, while Resolve belongs to one thread at a time.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_CLUSTERS_H_
#define RASPUTIN_CLIENT_CLI_BENCH_CLUSTERS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/bench/routes.h"
#include "client/cli/bench/workload.h"
#include "client/internal/tls/credentials.h"

namespace rasputin::client {

class ClusterControl {
 public:
  virtual ~ClusterControl() = default;

  // Asks the cluster where the keys are led. The routes have at least one address.
  virtual absl::StatusOr<Routes> Resolve() = 0;
  // Makes a range begin at the key with this index. etcd has no ranges and does nothing.
  virtual absl::Status Split(uint64_t key) = 0;
};

// `endpoints` are client ports, at least one.
std::unique_ptr<ClusterControl> RasputinCluster(const WorkloadOptions& options,
                                                const std::vector<std::string>& endpoints,
                                                const Credentials& credentials);
// `endpoints` are the client ports of all members. Operations go to the leader, where etcd serves
// them best.
std::unique_ptr<ClusterControl> EtcdCluster(const WorkloadOptions& options,
                                            const std::vector<std::string>& endpoints,
                                            const Credentials& credentials);

// Reads a folder whose certificate need not have Rasputin's names. An empty path means plaintext.
absl::StatusOr<Credentials> ReadEtcdCredentials(const std::string& certs_dir);
// Says why TLS fails at one of the addresses, if the credentials use it.
absl::Status CheckHandshakes(const std::vector<std::string>& addresses,
                             const Credentials& credentials);

// Divides the keys into equal ranges. It ends early if `stop` is given and not 0.
absl::Status SplitEvenly(ClusterControl* cluster, uint64_t keys, uint64_t ranges,
                         const std::atomic<int>* stop);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_CLUSTERS_H_
