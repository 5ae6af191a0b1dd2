// Implements the decisions of departure.h.

#include "server/node/membership/departure.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "api/nodes/node_groups.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/net/peer/probe_all.h"
#include "server/node/recovery/node_directories.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kMarkerPollPeriod = std::chrono::seconds(1);
constexpr consensus::Duration kDepartureCallTimeout = std::chrono::seconds(5);

// The meta range answers this call, so the list is never an old copy. It is empty after a failure.
admin::v1::ListStoresResponse AskSeedsForStores(const NodeInfo& node, const PeerCaller& call_peer,
                                                uint64_t cluster_id) {
  for (const auto& [address, probe] : ProbeOthers(call_peer, node.seeds, node.peer_address)) {
    if (probe.cluster_id() != cluster_id) continue;
    admin::v1::ListStoresResponse list;
    if (ListStoresOf(call_peer, probe, &list, kDepartureCallTimeout).ok()) return list;
  }
  return {};
}

// This file in the first store's directory names the directory in which a further store has run,
// and in a second line the mount point of its disk. So an empty mount point is not taken for a new
// disk.
std::string JoinedMarkerOf(const NodeInfo& node, uint32_t number = 0) {
  return absl::StrCat(node.place.node_dir, "/JOINED-", number == 0 ? node.place.number : number);
}

// Returns the folder at which the disk of `path` is mounted, or "" if that cannot be seen.
std::string MountPointOf(const std::string& path) {
  std::error_code error;
  std::filesystem::path folder = std::filesystem::canonical(path, error);
  struct stat own = {};
  struct stat above = {};
  if (stat(folder.c_str(), &own) != 0) return "";
  while (folder.has_relative_path() && stat(folder.parent_path().c_str(), &above) == 0 &&
         above.st_dev == own.st_dev)
    folder = folder.parent_path();
  return folder.string();
}

bool HasOtherNodes(const NodeInfo& node) {
  storage::v1::StoreBook book;
  std::ifstream file(node.place.node_dir + "/STORES", std::ios::binary);
  return !book.ParseFromIstream(&file) || api::GroupByNode(book.stores()).size() != 1;
}

// While a store of the node is missing, its disk may have got another name or number.
absl::Status CheckDirectoryIsNew(const NodeInfo& node) {
  if (node.place.number <= 1) return absl::OkStatus();
  const bool misses_one = !HasAllListedStores(node.place.node_dir);
  for (uint32_t number = 2; number <= kStoresMax; ++number) {
    std::ifstream marker(JoinedMarkerOf(node, number));
    std::string directory;
    std::string mount_point;
    if (!std::getline(marker, directory)) continue;
    std::getline(marker, mount_point);
    std::error_code error;
    const bool is_same = std::filesystem::equivalent(directory, node.storage_dir, error);
    const bool is_own = number == node.place.number;
    if (misses_one ? !is_same && !is_own : !is_same || !is_own) continue;
    // The flag may be left over from another day. A later mount would hide what the new store
    // holds.
    const bool flag_suffices =
        HasOtherNodes(node) &&
        (!is_same || MountPointOf(node.storage_dir).size() >= mount_point.size());
    if (flag_suffices && node.join_as_new_store) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        node.storage_dir, is_same ? " has held a store" : " stands in the place of a missing store",
        ", and is empty now: mount its disk; if that is lost, ",
        flag_suffices ? "restart with --replace-lost-store or " : "", "delete the file ",
        JoinedMarkerOf(node, number), ", and a new store joins"));
  }
  return absl::OkStatus();
}

// A store that was given up makes this file when it learns that it is off the list.
std::string RetiredMarkerOf(const NodeInfo& node) { return node.storage_dir + "/RETIRED"; }

}  // namespace

Departure::Departure(NodeInfo node, LocalStore* store, WorkScheduler* scheduler, Ports ports)
    : node_(std::move(node)),
      store_(store),
      scheduler_(scheduler),
      ports_(std::move(ports)),
      markers_(node_.storage_dir) {}

absl::StatusOr<LocalStore::Contents> Departure::Inspect() {
  absl::StatusOr<LocalStore::Contents> found = InspectOrDelete();
  if (!found.ok() || found->manifest.has_value() || found->MustRejoin()) return found;
  if (node_.place.is_given_up) return absl::CancelledError("the store was given up");
  if (absl::Status status = CheckDirectoryIsNew(node_); !status.ok()) return status;
  return found;
}

absl::StatusOr<LocalStore::Contents> Departure::InspectOrDelete() {
  if (absl::Status recovered = markers_.Recover(); !recovered.ok()) return recovered;
  absl::StatusOr<LocalStore::Contents> found = store_->Inspect();
  if (!found.ok() || !markers_.IsReturning()) return found;
  // A damaged store is replaced anyway, and its successor is active.
  if (!found->manifest.has_value() || found->MustRejoin()) {
    if (absl::Status ended = markers_.EndReturn(); !ended.ok()) return ended;
    return found;
  }
  // While the cluster is down, asking takes long, and the store's votes may be needed to end that.
  const bool was_retired = unlink(RetiredMarkerOf(node_).c_str()) == 0;
  returning_ = (node_.place.is_given_up && !was_retired) || !IsOffTheList(*found->manifest);
  if (returning_) return found;
  if (node_.place.number > 1) unlink(JoinedMarkerOf(node_).c_str());
  LOG(INFO) << "Store " << found->manifest->store_id() << " has left the cluster. Its files are "
            << "deleted" << (node_.place.is_given_up ? "" : ", and this node joins as a new store")
            << ". event=removed-store-deleted";
  if (absl::Status deleted = markers_.DeleteStore(); !deleted.ok()) return deleted;
  return store_->Inspect();
}

bool Departure::IsOffTheList(const storage::v1::StoreManifest& manifest) const {
  const auto list = AskSeedsForStores(node_, ports_.call_peer, manifest.cluster_id());
  std::vector<std::string> addresses;
  for (const auto& store : list.stores()) {
    if (store.store_id() == manifest.store_id()) return false;
    addresses.push_back(store.peer_address());
  }
  if (addresses.empty()) return false;
  // A store that was declared lost in a recovery may hold the only copy of some writes.
  const Probes probes = ProbeOthers(ports_.call_peer, addresses, node_.peer_address);
  // Only the survivor of a recovery knows that, so every store that is up must have answered.
  for (const auto& status : list.statuses()) {
    if (status.reachable() && probes.count(status.store().peer_address()) == 0) return false;
  }
  return std::none_of(probes.begin(), probes.end(), [&manifest](const auto& probe) {
    const auto& lost = probe.second.forgotten_store_ids();
    return std::find(lost.begin(), lost.end(), manifest.store_id()) != lost.end();
  });
}

void Departure::Start(uint64_t own_store) {
  own_store_ = own_store;
  if (node_.place.number > 1) {
    // The store must also run while the first one's disk is broken.
    std::ignore = api::ReplaceFileDurably(
        JoinedMarkerOf(node_), node_.storage_dir + "\n" + MountPointOf(node_.storage_dir));
  }
  Schedule();
}

void Departure::Schedule() {
  scheduler_->AddAfter(kMarkerPollPeriod, [this] {
    if (!scheduler_->shutting_down() && Poll()) Schedule();
  });
}

bool Departure::Poll() {
  if (!MustLeave()) return !returning_ || Return();
  if (!decommissioning_) Leave();
  if (!node_.place.is_given_up) return !decommissioning_;
  if (!ports_.is_retired()) return true;
  if (!markers_.MarkLeaving().ok() ||
      api::WriteAndSyncFile(RetiredMarkerOf(node_), O_CREAT, "") != 0) {
    return true;
  }
  ports_.stop_process();
  return false;
}

bool Departure::MustLeave() const {
  return node_.place.is_given_up || markers_.IsLeaving() ||
         (node_.place.number > 1 && DepartureMarkers(node_.place.node_dir).IsLeaving());
}

void Departure::Leave() {
  // A full disk has no room for the marker, and is a good reason to leave all the same.
  markers_.MarkLeaving().IgnoreError();
  if (ports_.is_retired() || !SetState(type::v1::STORE_STATE_DECOMMISSIONING)) return;
  decommissioning_ = true;
  LOG(INFO) << "Store " << own_store_ << " is being decommissioned, because "
            << (node_.place.is_given_up ? "--stores was lowered" : "its pod is scaled away")
            << ". event=store-leaving";
}

bool Departure::Return() {
  if (ports_.is_retired()) {
    ports_.end_process(absl::FailedPreconditionError(
        absl::StrCat("store ", own_store_,
                     " has left the cluster meanwhile: start the node again, "
                     "and it joins as a new store")));
    return false;
  }
  if (polls_since_return_ == 0) {
    // Other pods that were scaled away wait with their restart until this store is active.
    if (!ports_.is_ready() || !SetState(type::v1::STORE_STATE_ACTIVE)) return true;
    LOG(INFO) << "Store " << own_store_ << " is active again. event=store-returned";
  }
  if (++polls_since_return_ <= kPollsAfterReturn) return true;
  returning_ = !markers_.EndReturn().ok();
  return true;
}

bool Departure::SetState(type::v1::StoreState state) {
  admin::v1::DrainStoreRequest request;
  request.set_store_id(own_store_);
  request.set_state(state);
  const CallResult result = ports_.call(Rpc::kClusterDrainStore, request, kDepartureCallTimeout);
  if (result.code == absl::StatusCode::kOk) return true;
  if (result.message != last_refusal_) {
    LOG(WARNING) << "Store " << own_store_ << " cannot "
                 << (state == type::v1::STORE_STATE_ACTIVE ? "become active" : "be decommissioned")
                 << " yet, and asks again: " << result.message << ". event=store-state-refused";
  }
  last_refusal_ = result.message;
  return false;
}

}  // namespace rasputin::server
