// Decides which seed initialises a cluster and what the first state of the cluster is. Also words
// the messages about a node's seeds.
//
// All functions are pure and thread-safe. Errors tell the user what to do.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_BOOTSTRAP_PLAN_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_BOOTSTRAP_PLAN_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::server {

// The default number of replicas of each of the first ranges.
inline constexpr int kFirstMembers = 3;

// Returns the seeds sorted and without duplicates. An empty list becomes `own_address` alone.
std::vector<std::string> NormalizedSeeds(const std::vector<std::string>& seeds,
                                         const std::string& own_address);

// Checks that the seed which answered at `address` can found a cluster together with this node.
// `seeds` is this node's normalized seed list.
absl::Status CheckSeed(const std::string& address, const peer::v1::ProbeResponse& probe,
                       const std::vector<std::string>& seeds);

// Returns the first state of a cluster. `probes` are the answers of the seeds in the order of the
// seed list, and their stores are numbered from 1. Range 1 is the meta range. Range 2 holds all
// other keys, starting with the collection `default`. Each range gets `members` replicas (at least
// 1), or one on each store if there are fewer stores. They are spread over the failure domains.
storage::v1::BootstrapRecord PlanCluster(uint64_t cluster_id,
                                         const std::vector<peer::v1::ProbeResponse>& probes,
                                         int members = kFirstMembers);

// Encodes a list of stores. Equal lists give equal bytes.
std::string EncodeBook(const storage::v1::StoreBook& book);

// What a node that already has a store knows about the other nodes when it starts.
struct KnownNodes {
  std::string own_address;
  std::vector<std::string> seeds;                         // The result of NormalizedSeeds.
  std::vector<type::v1::StoreDescriptor> stores;          // The list that is saved on disk.
  std::map<std::string, peer::v1::ProbeResponse> probes;  // The answers, by address.
};

// Returns a warning that names the seeds outside the manifest's cluster and the current addresses
// of its stores. Returns an empty string if no seed is outdated.
std::string DescribeOutdatedSeeds(const storage::v1::StoreManifest& manifest,
                                  const KnownNodes& known);

// Tells the user what a node without a store waits for and what to do about it. `seed_peers` is the
// value of the flag. `why` is the reason that joining failed; it is empty if no seed that answers
// belongs to a cluster.
std::string DescribeAwaited(const std::vector<std::string>& seed_peers,
                            const std::string& own_address, const std::string& why);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_BOOTSTRAP_PLAN_H_
