// Decisions of the first start: who initialises, and what the first state of a cluster is; and what
// a node says of its seeds. Pure functions; thread-safe.
//
// Errors are sentences for the user that say what to do.

#ifndef RASPUTIN_SERVER_BOOTSTRAP_BOOTSTRAP_PLAN_H_
#define RASPUTIN_SERVER_BOOTSTRAP_BOOTSTRAP_PLAN_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::server {

// Members of each of the first ranges, if there are so many stores and nothing else is wanted.
inline constexpr int kFirstMembers = 3;

// The seed list in the order that decides: sorted, each once. Empty: the node alone.
std::vector<std::string> NormalizedSeeds(const std::vector<std::string>& seeds,
                                         const std::string& own_address);

// Whether the probed seed may become a first store together with a node that has `seeds`
// (normalized); `address` is the one it was probed at.
absl::Status CheckSeed(const std::string& address, const peer::v1::ProbeResponse& probe,
                       const std::vector<std::string>& seeds);

// The first state of a cluster whose stores answered with `probes`, in the order of the seed list:
// store ids 1.., ranges 1 (meta) and 2 (everything else), the collection `default`. Each range has
// `members` replicas, at least one, or as many as there are stores.
storage::v1::BootstrapRecord PlanCluster(uint64_t cluster_id,
                                         const std::vector<peer::v1::ProbeResponse>& probes,
                                         int members = kFirstMembers);

// Always the same bytes for the same list.
std::string EncodeBook(const storage::v1::StoreBook& book);

// What a node finds at its start that has a store, and so needs no seeds.
struct Surroundings {
  std::string own_address;
  std::vector<std::string> seeds;                         // Normalized.
  std::vector<type::v1::StoreDescriptor> stores;          // As the directory knows them.
  std::map<std::string, peer::v1::ProbeResponse> probes;  // By address, of those that answered.
};

// A warning: seeds that are not of the manifest's cluster, and where its stores are. Empty: all
// are.
std::string DescribeOutdatedSeeds(const storage::v1::StoreManifest& manifest,
                                  const Surroundings& around);

// What a node without a store waits for, and what can be done about it, for a node that was started
// with `seed_peers`. `why`: why it has not joined yet; empty: no seed that answers is in a cluster.
std::string DescribeAwaited(const std::vector<std::string>& seed_peers,
                            const std::string& own_address, const std::string& why);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_BOOTSTRAP_BOOTSTRAP_PLAN_H_
