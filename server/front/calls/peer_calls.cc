// See peer_calls.h.
//
// A joining store is registered before it exists. Until it has written its manifest, it is only a
// row in the list of stores.

#include "server/front/calls/peer_calls.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

using range::Outcome;

PeerCalls::PeerCalls(const storage::v1::StoreManifest& manifest, CallTable* calls, MetaClient* meta,
                     ClusterVersion* version, client::Router* router)
    : cluster_id_(manifest.cluster_id()),
      calls_(calls),
      meta_(meta),
      version_(version),
      router_(router) {}

void PeerCalls::Join(const ClockReading& now, CallId id, const absl::Cord& request,
                     Instant deadline) {
  const auto wanted = DecodeRequest<peer::v1::JoinRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  if (wanted->store().store_id() != 0 || wanted->store().peer_address().empty() ||
      wanted->join_token() == 0) {
    return calls_->Finish(id, RefuseInvalid(absl::InvalidArgumentError(
                                  "a store that joins has an address and a token, and no id")));
  }
  if (wanted->cluster_id() != cluster_id_) {
    return calls_->Finish(id, RefuseCall(absl::StatusCode::kFailedPrecondition,
                                         rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
                                         absl::StrCat("this node belongs to cluster ", cluster_id_,
                                                      ", not to ", wanted->cluster_id())));
  }
  // The meta range has the last word. This check keeps each second's attempt out of its log.
  if (range::VersionOrFirst(wanted->known_version()) < version_->in_force()) {
    return calls_->Finish(
        id,
        RefuseCall(
            absl::StatusCode::kFailedPrecondition, rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
            absl::StrCat("the cluster has version ", version_->in_force(),
                         ", which the joining node's program does not know: start a newer one")));
  }
  storage::v1::MetaCommand command;
  *command.mutable_put_store()->mutable_store() = wanted->store();
  command.mutable_put_store()->set_cluster_id(cluster_id_);
  command.mutable_put_store()->set_join_token(wanted->join_token());
  command.mutable_put_store()->set_known_version(wanted->known_version());
  meta_->Command(now, command, /*repeatable=*/true, deadline,
                 [this, id, deadline](const ClockReading& when, RangeAnswer answer,
                                      storage::v1::MetaResult result) {
                   if (answer.response.outcome != Outcome::kOk) {
                     return calls_->Finish(id, ToCallResult(answer, *router_));
                   }
                   DescribeCluster(when, id, result.first_id(), result.cluster_version(), deadline);
                 });
}

void PeerCalls::DescribeCluster(const ClockReading& now, CallId id, uint64_t store_id,
                                uint32_t version, Instant deadline) {
  meta_->ReadStores(now, deadline,
                    [this, id, store_id, version](const ClockReading&, const RangeAnswer& answer,
                                                  std::vector<type::v1::StoreDescriptor> stores) {
                      if (answer.response.outcome != Outcome::kOk) {
                        return calls_->Finish(id, ToCallResult(answer, *router_));
                      }
                      peer::v1::JoinResponse response;
                      storage::v1::StoreManifest* manifest = response.mutable_manifest();
                      manifest->set_cluster_id(cluster_id_);
                      manifest->set_store_id(store_id);
                      manifest->set_joined(true);
                      manifest->set_cluster_version(version);
                      storage::v1::BootstrapRecord* record = manifest->mutable_bootstrap();
                      record->set_cluster_id(cluster_id_);
                      for (auto& store : stores) *record->add_stores() = std::move(store);
                      *record->add_ranges() = meta_->MetaRange();
                      calls_->Finish(id, OkResult(response));
                    });
}

}  // namespace rasputin::server
