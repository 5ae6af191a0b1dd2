// Implements the decisions of departure.h.

#include "server/node/membership/departure.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/net/peer/probe_all.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kMarkPollPeriod = std::chrono::seconds(1);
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

}  // namespace

Departure::Departure(NodeInfo node, LocalStore* store, WorkScheduler* scheduler, Ports ports)
    : node_(std::move(node)),
      store_(store),
      scheduler_(scheduler),
      ports_(std::move(ports)),
      marks_(node_.storage_dir) {}

absl::StatusOr<LocalStore::Contents> Departure::Inspect() {
  if (absl::Status recovered = marks_.Recover(); !recovered.ok()) return recovered;
  absl::StatusOr<LocalStore::Contents> found = store_->Inspect();
  if (!found.ok() || !marks_.IsReturning()) return found;
  // A damaged store is replaced anyway, and its successor is active.
  if (!found->manifest.has_value() || found->MustRejoin()) {
    if (absl::Status ended = marks_.EndReturn(); !ended.ok()) return ended;
    return found;
  }
  returning_ = !IsOffTheList(*found->manifest);
  if (returning_) return found;
  LOG(INFO) << "Store " << found->manifest->store_id() << " has left the cluster. Its files are "
            << "deleted, and this node joins as a new store. event=removed-store-deleted";
  if (absl::Status deleted = marks_.DeleteStore(); !deleted.ok()) return deleted;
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
  Schedule();
}

void Departure::Schedule() {
  scheduler_->AddAfter(kMarkPollPeriod, [this] {
    if (!scheduler_->shutting_down() && Poll()) Schedule();
  });
}

bool Departure::Poll() {
  if (!marks_.IsLeaving()) return !returning_ || Return();
  Leave();
  return !decommissioning_;
}

void Departure::Leave() {
  if (ports_.is_retired() || !SetState(type::v1::STORE_STATE_DECOMMISSIONING)) return;
  decommissioning_ = true;
  LOG(INFO) << "Store " << own_store_ << " is being decommissioned, because its pod is scaled "
            << "away. event=store-leaving";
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
  returning_ = !marks_.EndReturn().ok();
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
