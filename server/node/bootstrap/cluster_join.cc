// Implements the steps of one attempt to join.

#include "server/node/bootstrap/cluster_join.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/startup/manifest.h"
#include "range/types/formats.h"

namespace rasputin::server {
namespace {

absl::Status RefuseOlderCluster() {
  return absl::FailedPreconditionError(
      absl::StrCat("its cluster is below cluster version ", range::kOldestClusterVersion,
                   ": upgrade its nodes first, or start their program here"));
}

}  // namespace

ClusterJoin::ClusterJoin(Self self, Ports ports)
    : self_(std::move(self)), ports_(std::move(ports)) {}

ClusterJoin::Result ClusterJoin::Try() {
  if (ports_.has_store()) return {Outcome::kHasStore, "", 0};
  Result no_cluster;
  std::vector<peer::v1::ProbeResponse> members = ProbeSeeds(&no_cluster.silent_seeds);
  if (members.empty()) return no_cluster;
  const peer::v1::ProbeResponse first = members.front();
  if (self_.cluster_id != 0) {
    members.erase(std::remove_if(members.begin(), members.end(),
                                 [this](const peer::v1::ProbeResponse& member) {
                                   return member.cluster_id() != self_.cluster_id;
                                 }),
                  members.end());
    if (members.empty()) {
      return {Outcome::kNotYet,
              absl::StrCat("the store belongs to cluster ", self_.cluster_id, ", but seed ",
                           first.peer_address(), " to cluster ", first.cluster_id(),
                           ", and no other answers: correct --seed-peers, or use the directory of "
                           "this cluster"),
              first.cluster_id()};
    }
  }
  const uint64_t cluster = members.front().cluster_id();
  bool named = false;
  for (const peer::v1::ProbeResponse& member : members) {
    if (member.cluster_id() != cluster) {
      return {Outcome::kNotYet,
              absl::StrCat("seed ", members.front().peer_address(), " belongs to cluster ", cluster,
                           ", seed ", member.peer_address(), " to cluster ", member.cluster_id(),
                           ": correct --seed-peers"),
              cluster};
    }
    named |= std::count(member.seed_peers().begin(), member.seed_peers().end(),
                        self_.store.peer_address()) > 0;
  }
  if (named) {
    ports_.finish_init();
    if (ports_.has_store()) return {Outcome::kHasStore, "", cluster};
    if (!self_.as_new_store) {
      ports_.report_lost(cluster);
      return {Outcome::kNotYet, "the directory of this seed is empty", cluster};
    }
  }
  std::string why;
  for (const peer::v1::ProbeResponse& member : members) {
    const absl::Status status = Join(member);
    if (status.ok()) return {Outcome::kHasStore, "", cluster};
    why = absl::StrCat("seed ", member.peer_address(), ": ", status.message());
  }
  return {Outcome::kNotYet, why, cluster, /*transient=*/true};
}

std::vector<peer::v1::ProbeResponse> ClusterJoin::ProbeSeeds(std::vector<std::string>* silent) {
  std::vector<peer::v1::ProbeResponse> members;
  for (const std::string& seed : self_.seeds) {
    if (seed == self_.store.peer_address()) continue;
    peer::v1::ProbeResponse probe;
    const absl::Status status = ports_.call_peer(seed, "Probe", peer::v1::ProbeRequest(), &probe);
    if (!status.ok()) silent->push_back(seed);
    if (status.ok() && probe.cluster_id() != 0) members.push_back(std::move(probe));
  }
  return members;
}

absl::Status ClusterJoin::Join(const peer::v1::ProbeResponse& seed) {
  // The cluster would list a store that can never talk to it, so this is asked beforehand.
  if (seed.known_version() < range::kOldestClusterVersion) return RefuseOlderCluster();
  if (seed.known_version() < range::kNewestClusterVersion && ports_.read_version != nullptr) {
    const absl::StatusOr<uint32_t> version = ports_.read_version(seed);
    if (!version.ok()) return version.status();
    if (*version < range::kOldestClusterVersion) return RefuseOlderCluster();
  }
  peer::v1::JoinRequest request;
  request.set_cluster_id(seed.cluster_id());
  *request.mutable_store() = self_.store;
  request.set_join_token(self_.token);
  request.set_known_version(range::kNewestClusterVersion);
  peer::v1::JoinResponse response;
  const absl::Status status = ports_.call_peer(seed.peer_address(), "Join", request, &response);
  if (!status.ok()) return status;
  const storage::v1::StoreManifest& manifest = response.manifest();
  if (manifest.cluster_id() != seed.cluster_id() || manifest.store_id() == 0 ||
      !manifest.joined()) {
    return absl::InternalError("the answer is not the manifest of a store that joins");
  }
  if (range::IsOlderDirectory(manifest)) return RefuseOlderCluster();
  return ports_.adopt(manifest);
}

}  // namespace rasputin::server
