// See peer_calls.h.
//
// A joining store is registered before it exists. Until it has written its manifest, it is only a
// row in the list of stores.

#include "server/front/services/admin/peer_calls.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

bool PeerCalls::MayHaveLostRange() const {
  const auto is_lost = [](const auto& one) { return one.second.lost_at() != 0; };
  return !follower_->copy()->loaded() ||
         std::ranges::any_of(follower_->copy()->marked_ranges(), is_lost);
}

Task<CallResult> PeerCalls::Join(OpenCall call, peer::v1::JoinRequest request) {
  if (request.store().store_id() != 0 || request.store().peer_address().empty() ||
      request.join_token() == 0) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("a store that joins has an address and a token, and no id"));
  }
  const uint64_t cluster_id = store_->manifest().cluster_id();
  if (request.cluster_id() != cluster_id) {
    co_return RefusePrecondition(absl::StrCat("this node belongs to cluster ", cluster_id,
                                              ", not to ", request.cluster_id()));
  }
  // The meta range has the last word. This check keeps each second's attempt out of its log.
  if (range::VersionOrFirst(request.known_version()) < version_->in_force()) {
    co_return RefusePrecondition(
        absl::StrCat("the cluster has version ", version_->in_force(),
                     ", which the joining node's program does not know: start a newer one"));
  }
  // Such a program would let a lost range serve as empty.
  if (request.known_version() < range::kFencesVersion && MayHaveLostRange()) {
    if (!follower_->copy()->loaded())
      co_return RefuseChecked(absl::UnavailableError("this node is still starting: try again"));
    co_return RefusePrecondition(
        "the cluster has lost ranges, which the joining node's program would serve as empty: start "
        "a newer one");
  }
  storage::v1::MetaCommand command;
  *command.mutable_put_store()->mutable_store() = request.store();
  command.mutable_put_store()->set_cluster_id(cluster_id);
  command.mutable_put_store()->set_join_token(request.join_token());
  command.mutable_put_store()->set_known_version(request.known_version());
  const auto joined = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!joined.ok()) co_return ToCallResult(joined, *router_);
  auto stores = co_await meta_->ReadStores(call.deadline);
  if (!stores.ok()) co_return ToCallResult(stores, *router_);

  peer::v1::JoinResponse response;
  storage::v1::StoreManifest* manifest = response.mutable_manifest();
  manifest->set_cluster_id(cluster_id);
  manifest->set_store_id(joined->first_id());
  manifest->set_joined(true);
  manifest->set_cluster_version(joined->cluster_version());
  storage::v1::BootstrapRecord* record = manifest->mutable_bootstrap();
  record->set_cluster_id(cluster_id);
  for (auto& store : *stores) *record->add_stores() = std::move(store);
  *record->add_ranges() = meta_->MetaRange();
  co_return OkResult(response);
}

}  // namespace rasputin::server
