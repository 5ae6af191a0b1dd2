// See lease_peers.h.

#include "range/leases/lease_peers.h"

#include <set>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {

LeasePeers::LeasePeers(const ReplicaTable* replicas) : replicas_(replicas) {}

void LeasePeers::Update() {
  std::set<StoreId> peers;
  for (const auto& [range, replica] : replicas_->all()) {
    for (const auto& member : replica->descriptor().replicas()) {
      if (member.store_id() != replicas_->store().value()) peers.insert(StoreId(member.store_id()));
    }
  }
  std::vector<StoreId> list(peers.begin(), peers.end());
  if (stores_ == list) return;
  stores_ = std::move(list);
  changed_ = true;
}

std::optional<std::vector<StoreId>> LeasePeers::TakeIfChanged() {
  if (!std::exchange(changed_, false)) return std::nullopt;
  return stores_;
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
