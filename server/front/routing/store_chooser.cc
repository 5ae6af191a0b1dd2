// Implements store_chooser.h.

#include "server/front/routing/store_chooser.h"

#include <glog/logging.h>

#include <algorithm>
#include <vector>

#include "api/route/full_key.h"
#include "server/front/routing/node_stores.h"

namespace rasputin::server {

StoreId StoreChooser::ForRange(const ClockReading& now, const RangeCall& call,
                               const range::RangeDescriptor& range, CallRoute* route) {
  if (call.only_local) {
    return route->destination = call.store.IsSet() ? call.store : self_;
  }
  route->destination = StoreId(router_->Leader(range.range_id()));
  StoreId near;
  if (call.any_replica && !route->needs_leader) {
    near = api::HasMember(range, self_.value()) ? self_ : HolderOnNode(*router_, range, self_);
    if (!near.IsSet()) near = NearerVoter(*router_, range, self_, route->destination);
  }
  const bool is_remote = near.IsSet() && near != self_;
  if (is_remote) peers_->ProbeIfDue(now, near);
  route->at_follower =
      near.IsSet() && near != route->destination && (!is_remote || reach_->Answers(near));
  if (route->at_follower) return route->destination = near;
  if (route->destination.IsSet()) {
    peers_->ProbeIfDue(now, route->destination);
    return reach_->Via(range, route->destination);
  }
  // No leader is known. Try the members in order, and skip those that do not answer.
  for (int i = 0; i < std::max(1, range.replicas_size()); ++i) {
    route->destination = CandidateOf(range, route->members_tried++);
    if (reach_->Answers(route->destination)) break;
    peers_->ProbeIfDue(now, route->destination);
  }
  return route->destination;
}

// The members alternate. The meta range cannot be looked up anywhere, so for it all other stores
// follow. A store that does not hold a range answers with what its node knows about that range.
StoreId StoreChooser::CandidateOf(const range::RangeDescriptor& range, uint32_t attempt) const {
  const auto members = static_cast<uint32_t>(range.replicas_size());
  if (range.range_id() != api::kMetaRangeId || members == 0) {
    return StoreId(api::MemberToTry(range, self_.value(), attempt));
  }
  std::vector<uint64_t> others;
  for (const auto& store : router_->Stores()) {
    if (!api::HasMember(range, store.store_id()) && store.store_id() != self_.value()) {
      others.push_back(store.store_id());
    }
  }
  const uint32_t position = attempt % (members + static_cast<uint32_t>(others.size()));
  if (position >= members) return StoreId(others[position - members]);
  return StoreId(api::MemberToTry(range, self_.value(), position));
}

StoreId StoreChooser::ForStoreRequest(const ClockReading& now, const RangeCall& call) {
  // A status request is never relayed, because it is meant to test the direct connection.
  const bool direct = call.store == self_ || call.kind == ForwardKind::kStoreStatus;
  if (direct || reach_->Answers(call.store)) return call.store;
  peers_->ProbeIfDue(now, call.store);
  if (call.kind == ForwardKind::kTransferLease) {
    // The relay must be a member, because only members know the leader.
    const range::RangeDescriptor* range = router_->Find(call.range.value());
    return range == nullptr ? call.store : reach_->Via(*range, call.store);
  }
  range::RangeDescriptor all;
  for (const auto& one : router_->Stores()) all.add_replicas()->set_store_id(one.store_id());
  return reach_->Via(all, call.store);
}

void StoreChooser::OnSilence(const ClockReading& now, const RangeCall& call,
                             const CallRoute& route) {
  CHECK(route.next_hop != self_) << "this store is never silent";
  const bool is_new = route.destination == route.next_hop
                          ? reach_->OnSilent(now.boot, route.next_hop)
                          : reach_->OnRelaySilent(route.destination, route.next_hop);
  if (call.kind != ForwardKind::kRange) return;
  const range::RangeDescriptor* range = router_->Find(call.range.value());
  if (!is_new || range == nullptr) return;
  // Probing all members at once finds a relay without waiting for each unreachable one.
  for (const auto& replica : range->replicas()) {
    const StoreId store(replica.store_id());
    if (store != self_ && store != route.next_hop) peers_->Probe(now, store);
  }
}

}  // namespace rasputin::server
