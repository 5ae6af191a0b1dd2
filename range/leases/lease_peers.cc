// See lease_peers.h.

#include "range/leases/lease_peers.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

constexpr std::ptrdiff_t kOutsidePeers = 2;

}  // namespace

LeasePeers::LeasePeers(const ReplicaTable* replicas) : replicas_(replicas) {}

void LeasePeers::Update() {
  std::set<StoreId> peers;
  for (const auto& [range, replica] : replicas_->all()) {
    for (const auto& member : replica->descriptor().replicas()) {
      if (member.store_id() != replicas_->store().value()) peers.insert(StoreId(member.store_id()));
    }
  }
  stores_.assign(peers.begin(), peers.end());
  const auto is_peer = [&peers](StoreId store) { return peers.contains(store); };
  if (!replicas_->all().empty() && std::none_of(remote_.begin(), remote_.end(), is_peer)) {
    peers.insert(remote_.begin(), remote_.begin() + std::min(kOutsidePeers, std::ssize(remote_)));
  }
  std::vector<StoreId> list(peers.begin(), peers.end());
  if (with_outside_peers_ == list) return;
  with_outside_peers_ = std::move(list);
  changed_ = true;
}

void LeasePeers::SetRemoteStores(std::vector<StoreId> stores) {
  if (remote_ == stores) return;
  remote_ = std::move(stores);
  Update();
}

std::optional<std::vector<StoreId>> LeasePeers::TakeIfChanged() {
  if (!std::exchange(changed_, false)) return std::nullopt;
  return with_outside_peers_;
}

bool LeasePeers::SharesRangeWith(StoreId store) const {
  if (store == replicas_->store()) return false;
  for (const auto& [range, replica] : replicas_->all()) {
    if (FindStore(replica->descriptor(), store) != nullptr) return true;
    if (!replica->started()) continue;
    for (const consensus::Member& member : replica->group().core().configuration().AllMembers()) {
      if (member.store == store) return true;
    }
  }
  return false;
}

}  // namespace rasputin::range
