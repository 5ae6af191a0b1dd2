// Implements the steps of an initialisation. The header explains their order.

#include "server/node/bootstrap/cluster_init.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "range/startup/manifest.h"
#include "range/types/formats.h"
#include "server/node/bootstrap/bootstrap_plan.h"

namespace rasputin::server {
namespace {

absl::Status FailedAt(const std::string& seed, const absl::Status& cause) {
  if (!absl::IsUnavailable(cause) && !absl::IsDeadlineExceeded(cause)) {
    return absl::FailedPreconditionError(
        absl::StrCat("seed ", seed, " refused: ", cause.message()));
  }
  return absl::UnavailableError(absl::StrCat("seed ", seed, " cannot be reached (", cause.message(),
                                             "); ", api::PhraseOf(api::Reason::kSeedsDown),
                                             " and initialise again"));
}

// Returns the error for a failed call to the appointed seed. `own` is this node's manifest. If the
// appointed seed answered, `cause` names the seed that did not.
absl::Status AppointedSeedFailed(const std::string& appointed,
                                 const std::optional<storage::v1::StoreManifest>& own,
                                 const absl::Status& cause) {
  std::string text = absl::StrCat("seed ", appointed,
                                  ", which initialises the cluster, did not: ", cause.message());
  if (own.has_value()) {
    absl::StrAppend(&text, "; this node belongs to cluster ", own->cluster_id(),
                    " already, another seed may not");
  }
  if (absl::IsFailedPrecondition(cause)) return absl::FailedPreconditionError(text);
  return absl::UnavailableError(absl::StrCat(text, "; ", api::PhraseOf(api::Reason::kSeedsDown),
                                             " and initialise again, which changes nothing that is "
                                             "done already"));
}

storage::v1::StoreManifest ManifestOf(const storage::v1::BootstrapRecord& record, uint64_t store) {
  storage::v1::StoreManifest manifest;
  // The receiver writes its own format. This one tells it that no older program is the sender.
  manifest.set_format(range::kStoreFormat);
  manifest.set_cluster_id(record.cluster_id());
  manifest.set_store_id(store);
  *manifest.mutable_bootstrap() = record;
  return manifest;
}

ClusterInit::Result ResultOf(const storage::v1::BootstrapRecord& record, bool already) {
  return {record.cluster_id(), already, {record.stores().begin(), record.stores().end()}};
}

}  // namespace

ClusterInit::ClusterInit(Self self, Ports ports)
    : self_(std::move(self)), ports_(std::move(ports)) {}

absl::StatusOr<ClusterInit::Result> ClusterInit::Init() {
  const std::optional<storage::v1::StoreManifest> manifest = ports_.manifest();
  const std::string& appointed = self_.seeds.front();
  if (appointed == self_.probe.peer_address()) return Initialize();
  // The seeds of a store that joined later may be empty by now, and would begin another cluster.
  if (manifest.has_value() && manifest->joined()) return ResultOf(manifest->bootstrap(), true);
  // The appointed seed is asked even if this node has its identity. An earlier attempt may have
  // been interrupted before it reached another seed, and only the appointed seed can finish it.
  peer::v1::InitializeResponse response;
  const absl::Status status =
      ports_.call_peer(appointed, "Initialize", peer::v1::InitializeRequest(), &response);
  if (!status.ok()) return AppointedSeedFailed(appointed, manifest, status);
  if (manifest.has_value() && manifest->cluster_id() != response.cluster_id()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "this node belongs to cluster ", manifest->cluster_id(), ", but seed ", appointed,
        " to cluster ", response.cluster_id(), ": correct --seed-peers, or that seed's directory"));
  }
  // Every founding node has received its identity by now. One without a manifest has lost it.
  const bool listed = std::any_of(
      response.stores().begin(), response.stores().end(),
      [this](const auto& store) { return store.peer_address() == self_.probe.peer_address(); });
  if (listed && !ports_.manifest().has_value()) return ReportLost(response.cluster_id());
  Result result;
  result.cluster_id = response.cluster_id();
  result.already_initialized = manifest.has_value();
  result.stores.assign(response.stores().begin(), response.stores().end());
  return result;
}

absl::StatusOr<ClusterInit::Result> ClusterInit::Initialize() {
  std::lock_guard<std::mutex> lock(mutex_);
  if (self_.seeds.front() != self_.probe.peer_address()) {
    return absl::FailedPreconditionError(
        absl::StrCat(self_.probe.peer_address(),
                     " was started with another --seed-peers, whose "
                     "first node is ",
                     self_.seeds.front(), "; the lists must be equal"));
  }
  const std::optional<storage::v1::StoreManifest> manifest = ports_.manifest();
  storage::v1::BootstrapRecord record;
  if (manifest.has_value()) {
    record = manifest->bootstrap();
    // A store that joined later has no initialisation to finish.
    if (ports_.is_complete() || manifest->joined()) return ResultOf(record, true);
    // The attempt may have broken off before the store was open.
    const absl::Status status = ports_.adopt(*manifest);
    if (!status.ok()) return status;
  } else {
    absl::StatusOr<storage::v1::BootstrapRecord> planned = Plan();
    if (!planned.ok()) return planned.status();
    record = *std::move(planned);
    uint64_t own = 0;
    for (const auto& store : record.stores()) {
      if (store.peer_address() == self_.probe.peer_address()) own = store.store_id();
    }
    const absl::Status status = ports_.adopt(ManifestOf(record, own));
    if (!status.ok()) return status;
  }
  absl::Status status = SendManifests(record);
  if (status.ok()) status = ports_.mark_complete();
  if (!status.ok()) return status;
  return ResultOf(record, false);
}

absl::StatusOr<storage::v1::BootstrapRecord> ClusterInit::Plan() {
  std::vector<peer::v1::ProbeResponse> probes;
  bool listed = false;
  for (const std::string& seed : self_.seeds) {
    if (seed == self_.probe.peer_address()) {
      listed = true;
      probes.push_back(self_.probe);
      continue;
    }
    peer::v1::ProbeResponse probe;
    absl::Status status = ports_.call_peer(seed, "Probe", peer::v1::ProbeRequest(), &probe);
    if (!status.ok()) return FailedAt(seed, status);
    // This node writes its own manifest before any other seed gets one.
    const bool same_seeds = std::equal(probe.seed_peers().begin(), probe.seed_peers().end(),
                                       self_.seeds.begin(), self_.seeds.end());
    if (probe.cluster_id() != 0 && same_seeds) return ReportLost(probe.cluster_id());
    status = CheckSeed(seed, probe, self_.seeds);
    if (!status.ok()) return status;
    probes.push_back(std::move(probe));
  }
  if (!listed) {
    return absl::FailedPreconditionError(
        absl::StrCat("this node, ", self_.probe.peer_address(), ", is not in its --seed-peers"));
  }
  if (ports_.check_unclaimed != nullptr) {
    if (absl::Status unclaimed = ports_.check_unclaimed(); !unclaimed.ok()) return unclaimed;
  }
  if (ports_.check_permit != nullptr) {
    if (absl::Status permitted = ports_.check_permit(); !permitted.ok()) return permitted;
  }
  return PlanCluster(ports_.new_cluster_id(), probes, self_.first_replicas);
}

absl::Status ClusterInit::ReportLost(uint64_t cluster) {
  if (self_.as_new_store) {
    return absl::FailedPreconditionError(absl::StrCat(
        "cluster ", cluster,
        " exists already, and this seed's directory is empty: ", "it joins as another store"));
  }
  std::lock_guard<std::mutex> lock(lost_mutex_);
  lost_ = absl::StrCat("cluster ", cluster,
                       " exists already and this seed's directory is empty: a store that lost its "
                       "data cannot take part again under its identity; restore its directory ",
                       self_.storage_dir,
                       ", or start it with --join-as-new-store to make it another store, to which "
                       "`rasputin store replace` gives what the lost one held (if that is not this "
                       "node's cluster, correct --seed-peers)");
  return absl::FailedPreconditionError(lost_);
}

std::string ClusterInit::lost() const {
  std::lock_guard<std::mutex> lock(lost_mutex_);
  return lost_;
}

absl::Status ClusterInit::SendManifests(const storage::v1::BootstrapRecord& record) {
  const auto majority = static_cast<uint64_t>(record.ranges(0).replicas_size() / 2 + 1);
  for (const auto& store : record.stores()) {
    if (store.peer_address() == self_.probe.peer_address()) continue;
    // The cluster serves from here on. If a later attempt began again, a seed that has lost its
    // directory meanwhile would vote in its old name. A seed that is left out joins by itself.
    if (self_.as_new_store && store.store_id() == majority + 1) {
      if (absl::Status marked = ports_.mark_complete(); !marked.ok()) return marked;
    }
    peer::v1::BootstrapRequest request;
    *request.mutable_versioned_manifest() = ManifestOf(record, store.store_id());
    peer::v1::BootstrapResponse response;
    const absl::Status status =
        ports_.call_peer(store.peer_address(), "Bootstrap", request, &response);
    if (!status.ok()) return FailedAt(store.peer_address(), status);
  }
  return absl::OkStatus();
}

absl::Status ClusterInit::Bootstrap(const storage::v1::StoreManifest& manifest) {
  const auto& stores = manifest.bootstrap().stores();
  if (manifest.cluster_id() == 0 || manifest.store_id() == 0 ||
      manifest.cluster_id() != manifest.bootstrap().cluster_id()) {
    return absl::InvalidArgumentError("the manifest lacks an id");
  }
  if (range::IsOlderDirectory(manifest)) {
    return absl::FailedPreconditionError(
        "this node runs a newer program than the first seed: start the same program on all seeds");
  }
  for (const auto& store : stores) {
    if (store.store_id() != manifest.store_id()) continue;
    if (store.peer_address() != self_.probe.peer_address()) {
      return absl::FailedPreconditionError(
          absl::StrCat("store ", manifest.store_id(), " is meant to be at ", store.peer_address(),
                       ", this node is ", self_.probe.peer_address()));
    }
    return ports_.adopt(manifest);
  }
  return absl::InvalidArgumentError("the manifest does not list its own store");
}

peer::v1::ProbeResponse ClusterInit::Probe() const {
  peer::v1::ProbeResponse probe = self_.probe;
  const std::optional<storage::v1::StoreManifest> manifest = ports_.manifest();
  if (manifest.has_value()) {
    probe.set_cluster_id(manifest->cluster_id());
    probe.set_store_id(manifest->store_id());
    *probe.mutable_forgotten_store_ids() = manifest->forgotten_store_ids();
  }
  return probe;
}

}  // namespace rasputin::server
