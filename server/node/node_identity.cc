// Whether the directory of a store is this node's to use, by what the others say.
//
// A directory knows its cluster and where the stores are: seeds are for nodes without one, and what
// is wrong about them is a warning. What is refused would do harm: a store that runs twice, one
// that was declared lost, and one whose node another cluster counts among its own, so that clients
// of that cluster would be answered out of this one.

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/bootstrap/bootstrap_plan.h"
#include "server/node/node.h"
#include "server/peer/peer_client.h"

namespace rasputin::server {
namespace {

constexpr char kProbePath[] = "/rasputin.peer.v1.PeerService/Probe";
constexpr char kListStoresPath[] = "/rasputin.admin.v1.ClusterService/ListStores";
// Three round trips over a long distance.
constexpr consensus::Duration kProbeTimeout = std::chrono::milliseconds(600);
constexpr consensus::Duration kListTimeout = std::chrono::seconds(1);
// Patient: what answers there must not be overlooked. Where nothing runs the answer comes at once.
constexpr consensus::Duration kProbeOldAddress = std::chrono::seconds(5);
constexpr std::chrono::milliseconds kClaimPeriod = std::chrono::seconds(3);

}  // namespace

Probes Node::ProbeOthers(const std::vector<std::string>& addresses) const {
  std::vector<std::string> others = addresses;
  others.erase(std::remove(others.begin(), others.end(), peer_address_), others.end());
  return ProbeAll(others, [](const std::string& address, peer::v1::ProbeResponse* response) {
    return CallPeer(address, kProbePath, peer::v1::ProbeRequest(), response, kProbeTimeout);
  });
}

absl::Status Node::CheckDirectory(const storage::v1::StoreManifest& manifest) {
  const storage::v1::StoreBook book = ReadBook(manifest);
  std::vector<std::string> addresses = seeds_;
  std::string old_address;
  for (const auto& store : book.stores()) {
    addresses.push_back(store.peer_address());
    if (store.store_id() == manifest.store_id()) old_address = store.peer_address();
  }
  moved_ = old_address != peer_address_;
  first_probes_ = ProbeOthers(addresses);
  absl::Status status = CheckClaims(manifest, first_probes_, /*lists=*/moved_);
  if (status.ok()) status = CheckNotForgotten(manifest, first_probes_);
  if (!status.ok()) return status;
  if (!flags_.seed_peers.empty()) {
    const std::string outdated = DescribeOutdatedSeeds(
        manifest,
        {peer_address_, seeds_, {book.stores().begin(), book.stores().end()}, first_probes_});
    if (!outdated.empty()) LOG(WARNING) << outdated;
  }
  if (!moved_ || old_address.empty()) return absl::OkStatus();
  return CheckRunsNowhereElse(manifest, old_address);
}

absl::Status Node::CheckClaims(const storage::v1::StoreManifest& manifest, const Probes& probes,
                               bool lists) const {
  std::string claim;
  size_t claims = 0;
  size_t silent = 0;
  for (const std::string& seed : seeds_) {
    if (seed == peer_address_) continue;
    const auto found = probes.find(seed);
    if (found == probes.end()) {
      ++silent;
      continue;
    }
    const peer::v1::ProbeResponse& probe = found->second;
    // Then the wrong directory is that of whoever says otherwise.
    if (probe.cluster_id() == manifest.cluster_id()) return absl::OkStatus();
    if (probe.cluster_id() == 0 || !CountsThisNode(probe, lists)) continue;
    if (++claims > 1) continue;
    claim = absl::StrCat("--storage-dir ", flags_.storage_dir, " belongs to store ",
                         manifest.store_id(), " of cluster ", manifest.cluster_id(),
                         ", but this node, ", peer_address_, ", to cluster ", probe.cluster_id(),
                         ", as seed ", seed, " says; use the directory of that cluster");
  }
  if (claims > silent) return absl::FailedPreconditionError(claim);
  // One node with a wrong disk must not keep all others of its cluster from starting.
  LOG_IF(WARNING, claims > 0) << claim << ", unless that seed has the wrong one; " << silent
                              << " seeds have not said anything yet";
  return absl::OkStatus();
}

bool Node::CountsThisNode(const peer::v1::ProbeResponse& probe, bool lists) const {
  const auto& seeds = probe.seed_peers();
  if (std::find(seeds.begin(), seeds.end(), peer_address_) != seeds.end()) return true;
  admin::v1::ListStoresResponse list;
  return lists &&
         CallPeer(probe.client_address(), kListStoresPath, admin::v1::ListStoresRequest(), &list,
                  kListTimeout)
             .ok() &&
         std::any_of(list.stores().begin(), list.stores().end(),
                     [this](const auto& store) { return store.peer_address() == peer_address_; });
}

// Two processes with one identity would vote twice [S-6].
absl::Status Node::CheckRunsNowhereElse(const storage::v1::StoreManifest& manifest,
                                        const std::string& old_address) const {
  peer::v1::ProbeResponse probe;
  const absl::Status answered =
      CallPeer(old_address, kProbePath, peer::v1::ProbeRequest(), &probe, kProbeOldAddress);
  if (answered.ok() && probe.cluster_id() == manifest.cluster_id() &&
      probe.store_id() == manifest.store_id()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--storage-dir ", flags_.storage_dir, " belongs to store ", manifest.store_id(),
        " of cluster ", manifest.cluster_id(), ", which runs at ", old_address,
        ": a directory must not be used by two nodes; stop the other, or use another one"));
  }
  LOG(WARNING) << "store " << manifest.store_id() << " was at " << old_address << " and is at "
               << peer_address_ << " now; the others will be told";
  return absl::OkStatus();
}

// Where all nodes start at once with one directory in the wrong place, nobody answers at first.
void Node::WatchClaims(int looks_left) {
  const bool others = std::any_of(seeds_.begin(), seeds_.end(), [this](const std::string& seed) {
    return seed != peer_address_ && first_probes_.count(seed) == 0;
  });
  if (stopping_ || looks_left == 0 || !others) return;
  slow_work_.AddAfter(kClaimPeriod, [this, looks_left] {
    if (stopping_) return;
    const absl::Status status = CheckClaims(*Manifest(), ProbeOthers(seeds_), moved_);
    if (!status.ok()) return end_process_(status);
    WatchClaims(looks_left - 1);
  });
}

}  // namespace rasputin::server
