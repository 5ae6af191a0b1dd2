// See peer_reach.h. The maps hold at most one entry for each store.

#include "server/front/routing/peer_reach.h"

#include "api/nodes/node_of_store.h"

namespace rasputin::server {

bool PeerReach::OnSilent(const Instant& now, StoreId peer) {
  return peer != self_ && silent_.emplace(peer, Silence{now, now}).second;
}

void PeerReach::OnAnswer(const Instant& now, StoreId peer) {
  silent_.erase(peer);
  answered_[peer] = now;
}

bool PeerReach::OnRelaySilent(StoreId target, StoreId relay) {
  failed_relay_[target] = relay;
  return answered_.erase(relay) != 0;
}

bool PeerReach::ProbeDue(const Instant& now, StoreId peer) {
  const auto it = silent_.find(peer);
  if (it == silent_.end() || now < it->second.next_probe) return false;
  it->second.next_probe = now + probe_interval_;
  return true;
}

StoreId PeerReach::Via(const type::v1::RangeDescriptor& range, StoreId target) const {
  const auto silence = silent_.find(target);
  if (silence == silent_.end()) return target;
  const type::v1::StoreDescriptor* own = router_->FindStore(self_.value());
  std::vector<StoreId> siblings;
  std::vector<StoreId> others;
  for (const auto& replica : range.replicas()) {
    const StoreId store(replica.store_id());
    if (store == self_ || store == target || !Answers(store)) continue;
    const type::v1::StoreDescriptor* listed = router_->FindStore(store.value());
    const bool is_sibling = own != nullptr && listed != nullptr && api::AreSiblings(*own, *listed);
    (is_sibling ? siblings : others).push_back(store);
  }
  const std::vector<StoreId>& candidates = others.empty() ? siblings : others;
  const StoreId fresh = Next(candidates, target, silence->second.since);
  if (fresh.IsSet()) return fresh;
  const StoreId any = Next(candidates, target, Instant::min());
  return any.IsSet() ? any : target;
}

StoreId PeerReach::Next(const std::vector<StoreId>& candidates, StoreId target,
                        const Instant& since) const {
  const auto failed = failed_relay_.find(target);
  const StoreId after = failed == failed_relay_.end() ? StoreId() : failed->second;
  StoreId first;  // The candidate with the lowest id.
  StoreId next;   // The candidate with the lowest id above that of the failed relay.
  for (const StoreId store : candidates) {
    const auto answer = answered_.find(store);
    if (since > Instant::min() && (answer == answered_.end() || answer->second < since)) continue;
    if (!first.IsSet() || store < first) first = store;
    if (after < store && (!next.IsSet() || store < next)) next = store;
  }
  return next.IsSet() ? next : first;
}

}  // namespace rasputin::server
