// Implements the checks of identity_check.h.

#include "server/node/membership/identity_check.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_groups.h"
#include "consensus/core/types.h"
#include "range/startup/manifest.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/node/bootstrap/bootstrap_plan.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using storage::v1::StoreManifest;

constexpr consensus::Duration kIdentityListTimeout = std::chrono::seconds(1);
// This is long, for a node that must not be overlooked. A machine where nothing listens refuses the
// connection at once.
constexpr consensus::Duration kPatientProbeTimeout = std::chrono::seconds(5);
constexpr std::chrono::milliseconds kRecheckPeriod = std::chrono::seconds(3);
constexpr int kRechecks = 20;
constexpr std::chrono::milliseconds kMutePause(200);

}  // namespace

IdentityCheck::IdentityCheck(NodeInfo node, WorkScheduler* scheduler, PeerCaller call_peer,
                             std::function<void(const absl::Status&)> end_process,
                             consensus::Duration mute_wait)
    : node_(std::move(node)),
      scheduler_(scheduler),
      call_peer_(std::move(call_peer)),
      end_process_(std::move(end_process)),
      mute_wait_(mute_wait) {}

absl::Status IdentityCheck::Check(const StoreManifest& manifest,
                                  const storage::v1::StoreBook& book) {
  std::vector<std::string> addresses = node_.seeds;
  std::string old_address;
  for (const auto& store : book.stores()) {
    addresses.push_back(store.peer_address());
    if (store.store_id() == manifest.store_id()) old_address = store.peer_address();
  }
  moved_ = old_address != node_.peer_address;
  is_alone_ = api::GroupByNode(book.stores()).size() <= 1;
  // A clone with unchanged flags finds the original at the address that it takes for its own.
  first_probes_ =
      ProbeOthers(call_peer_, addresses, book.stores_size() > 1 ? "" : node_.peer_address);
  for (const auto& [address, probe] : first_probes_) {
    if (IsTwin(manifest, probe)) return RefuseTwin(manifest, address);
  }
  first_probes_.erase(node_.peer_address);
  absl::Status status = CheckClaims(manifest, first_probes_);
  if (status.ok()) status = CheckNotForgotten(manifest);
  if (status.ok() && range::IsOlderDirectory(manifest)) {
    status = CheckOlderProgramsAreStopped(manifest, addresses);
  }
  if (!status.ok()) return status;
  if (!node_.given_seeds.empty()) {
    const std::string outdated =
        DescribeOutdatedSeeds(manifest, {node_.peer_address,
                                         node_.seeds,
                                         {book.stores().begin(), book.stores().end()},
                                         first_probes_});
    if (!outdated.empty()) LOG(WARNING) << "The flag " << outdated << ". event=seeds-outdated";
  }
  if (!moved_ || old_address.empty()) return absl::OkStatus();
  return CheckRunsNowhereElse(manifest, old_address);
}

absl::Status IdentityCheck::CheckClaims(const StoreManifest& manifest, const Probes& probes) const {
  std::string claim;
  size_t claims = 0;
  size_t silent = 0;
  for (const std::string& seed : node_.seeds) {
    if (seed == node_.peer_address) continue;
    const auto found = probes.find(seed);
    if (found == probes.end()) {
      ++silent;
      continue;
    }
    const peer::v1::ProbeResponse& probe = found->second;
    // If one seed agrees with this node, a seed that disagrees has the wrong directory itself.
    if (probe.cluster_id() == manifest.cluster_id()) return absl::OkStatus();
    if (probe.cluster_id() == 0 || !(is_alone_ || ClaimsThisNode(probe))) continue;
    if (++claims > 1) continue;
    claim =
        absl::StrCat("--storage-dir ", node_.storage_dir, " belongs to store ", manifest.store_id(),
                     " of cluster ", manifest.cluster_id(), ", but this node, ", node_.peer_address,
                     ", to cluster ", probe.cluster_id(), ", as seed ", seed,
                     " says; use the directory of that cluster",
                     is_alone_ ? ", set this one aside to join it, or correct --seed-peers" : "");
  }
  if (claims > silent) return absl::FailedPreconditionError(claim);
  // One node with a wrong disk must not keep all others of its cluster from starting.
  LOG_IF(WARNING, claims > 0) << "The directory may be the wrong one: " << claim
                              << ", unless that seed has the wrong one; " << silent
                              << " seeds have not said anything yet. event=identity-doubted";
  return absl::OkStatus();
}

// A node claims this one by naming it as a seed. If the store has moved, an entry in the other
// cluster's list of stores also counts.
bool IdentityCheck::ClaimsThisNode(const peer::v1::ProbeResponse& probe) const {
  const auto& seeds = probe.seed_peers();
  if (std::find(seeds.begin(), seeds.end(), node_.peer_address) != seeds.end()) return true;
  if (!moved_) return false;
  admin::v1::ListStoresResponse list;
  if (!ListStoresOf(call_peer_, probe, &list, kIdentityListTimeout).ok()) return false;
  return std::any_of(list.stores().begin(), list.stores().end(), [this](const auto& store) {
    return store.peer_address() == node_.peer_address;
  });
}

// The recovery may have been a trial on a clone. `doctor` then reports the split brain.
bool IdentityCheck::LostStoresStillServe(const peer::v1::ProbeResponse& survivor) const {
  const auto& lost = survivor.forgotten_store_ids();
  return std::any_of(first_probes_.begin(), first_probes_.end(), [&](const auto& other) {
    const peer::v1::ProbeResponse& probe = other.second;
    admin::v1::ListStoresResponse list;
    return probe.cluster_id() == survivor.cluster_id() && !probe.is_closed() &&
           std::count(lost.begin(), lost.end(), probe.store_id()) > 0 &&
           ListStoresOf(call_peer_, probe, &list, 3 * kIdentityListTimeout).ok();
  });
}

// A store from which ranges were recovered lists the stores that were declared lost.
absl::Status IdentityCheck::CheckNotForgotten(const StoreManifest& manifest) const {
  for (const auto& [address, probe] : first_probes_) {
    const auto& forgotten = probe.forgotten_store_ids();
    if (probe.cluster_id() != manifest.cluster_id() ||
        std::find(forgotten.begin(), forgotten.end(), manifest.store_id()) == forgotten.end()) {
      continue;
    }
    if (LostStoresStillServe(probe)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "--storage-dir ", node_.storage_dir, " belongs to store ", manifest.store_id(),
        ", which an operator declared lost for good when ranges were recovered from store ",
        probe.store_id(), " at ", address,
        ": it must not serve its old state; keep the directory if it may hold lost writes, and "
        "start with an empty one as a new store; if that other store is a clone, stop it instead"));
  }
  return absl::OkStatus();
}

// Returns the nodes that run an older program of this cluster. Those that take a connection but
// give no answer are among them, with an empty response.
Probes IdentityCheck::FindOlderPrograms(const StoreManifest& manifest,
                                        const std::vector<std::string>& addresses) const {
  return ProbeAll(addresses, [&](const std::string& address, peer::v1::ProbeResponse* probe) {
    if (address == node_.peer_address) return absl::CancelledError();
    const absl::Status asked =
        call_peer_(address, kProbePath, peer::v1::ProbeRequest(), probe, kPatientProbeTimeout);
    const bool is_older = probe->cluster_id() == manifest.cluster_id() &&
                          probe->known_version() < range::kNewestClusterVersion;
    const bool counts = asked.ok() ? is_older : asked.GetPayload(kAcceptedPayload).has_value();
    return counts ? absl::OkStatus() : absl::CancelledError();
  });
}

// Opening the store cannot be undone. A proxy takes connections for a node that has yet to
// start, and that node asks this one in turn. So mute nodes are awaited for a while.
absl::Status IdentityCheck::CheckOlderProgramsAreStopped(const StoreManifest& manifest,
                                                         std::vector<std::string> addresses) const {
  const consensus::Instant until = Now() + mute_wait_;
  Probes found = FindOlderPrograms(manifest, addresses);
  const auto has_answered = [](const auto& node) { return node.second.cluster_id() != 0; };
  while (!found.empty() && std::ranges::none_of(found, has_answered) && Now() < until) {
    std::this_thread::sleep_for(kMutePause);
    std::erase_if(addresses, [&](const std::string& address) { return !found.contains(address); });
    found = FindOlderPrograms(manifest, addresses);
  }
  if (found.empty()) return absl::OkStatus();
  const auto older = std::ranges::find_if(found, has_answered);
  const auto& [address, probe] = older != found.end() ? *older : *found.begin();
  return absl::FailedPreconditionError(absl::StrCat(
      "--storage-dir ", node_.storage_dir, " has cluster version ",
      range::VersionOrFirst(manifest.cluster_version()), ", and the node at ", address,
      probe.cluster_id() != 0
          ? " still runs an older program"
          : " may still run an older program, because it takes connections but "
            "gives no answer (start this program there, close its proxy, or compare --certs-dir)",
      "; a rolling upgrade needs cluster version ", range::kOldestClusterVersion,
      ", so stop all nodes before you start this program on any, or start the older program "
      "here again; nothing was changed"));
}

bool IdentityCheck::IsTwin(const StoreManifest& manifest,
                           const peer::v1::ProbeResponse& probe) const {
  return probe.cluster_id() == manifest.cluster_id() && probe.store_id() == manifest.store_id() &&
         probe.process_id() != node_.process_id;
}

absl::Status IdentityCheck::RefuseTwin(const StoreManifest& manifest,
                                       const std::string& address) const {
  return absl::FailedPreconditionError(absl::StrCat(
      "--storage-dir ", node_.storage_dir, " belongs to store ", manifest.store_id(),
      " of cluster ", manifest.cluster_id(), ", which runs at ", address,
      ": a directory must not be used by two nodes; stop the other, or use another one"));
}

// Two processes with one identity would vote twice [S-6].
absl::Status IdentityCheck::CheckRunsNowhereElse(const StoreManifest& manifest,
                                                 const std::string& old_address) const {
  peer::v1::ProbeResponse probe;
  const absl::Status answered =
      call_peer_(old_address, kProbePath, peer::v1::ProbeRequest(), &probe, kPatientProbeTimeout);
  if (answered.ok() && IsTwin(manifest, probe)) return RefuseTwin(manifest, old_address);
  LOG(WARNING) << "Store " << manifest.store_id() << " was at " << old_address << " and is at "
               << node_.peer_address << " now. The others will be told. event=store-moved";
  return absl::OkStatus();
}

void IdentityCheck::WatchLateSeeds(const StoreManifest& manifest) {
  const bool any_silent =
      std::any_of(node_.seeds.begin(), node_.seeds.end(), [this](const std::string& seed) {
        return seed != node_.peer_address && first_probes_.count(seed) == 0;
      });
  if (any_silent) ScheduleRecheck(manifest, kRechecks);
}

void IdentityCheck::ScheduleRecheck(const StoreManifest& manifest, int rechecks_left) {
  if (scheduler_->shutting_down() || rechecks_left == 0) return;
  scheduler_->AddAfter(kRecheckPeriod, [this, manifest, rechecks_left] {
    if (scheduler_->shutting_down()) return;
    const absl::Status status =
        CheckClaims(manifest, ProbeOthers(call_peer_, node_.seeds, node_.peer_address));
    if (!status.ok()) return end_process_(status);
    ScheduleRecheck(manifest, rechecks_left - 1);
  });
}

Probes IdentityCheck::RecentProbes() const {
  if (!first_probes_.empty()) return first_probes_;
  return ProbeOthers(call_peer_, node_.seeds, node_.peer_address);
}

}  // namespace rasputin::server
