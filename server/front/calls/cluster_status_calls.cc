// See cluster_status_calls.h.
//
// If the meta range does not answer, GetStatus still asks the stores that this node knows.

#include "server/front/calls/cluster_status_calls.h"

#include <algorithm>
#include <map>
#include <utility>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/upgrade_plan.h"

namespace rasputin::server {

using range::Outcome;

struct ClusterStatusCalls::CallState {
  CallId id = 0;
  Instant directory_deadline;  // The deadline for reading the meta range.
  Instant deadline;            // The deadline of the whole call.
  admin::v1::GetStatusResponse response;
  int stores_left = 0;
  uint32_t cluster_version = 0;
  bool list = false;  // The call is ListStores, which fails without the directory.
  std::map<uint64_t, uint64_t> ranges_on;  // Counts the ranges of each store.
};

ClusterStatusCalls::ClusterStatusCalls(const FrontOptions& options,
                                       const storage::v1::StoreManifest& manifest, CallTable* calls,
                                       MetaClient* meta, ClusterVersion* version,
                                       Dispatcher* dispatcher, client::Router* router)
    : options_(options),
      cluster_id_(manifest.cluster_id()),
      calls_(calls),
      meta_(meta),
      version_(version),
      dispatcher_(dispatcher),
      router_(router) {}

void ClusterStatusCalls::GetStatus(const ClockReading& now, CallId id, const absl::Cord& request,
                                   Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::GetStatusRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  auto state = std::make_shared<CallState>();
  state->id = id;
  state->directory_deadline = std::min(deadline, now.boot + options_.status_wait);
  state->deadline = deadline;
  state->response.set_initialized(true);
  state->response.set_cluster_id(cluster_id_);
  state->response.set_store_id(dispatcher_->self().value());
  state->cluster_version = version_->in_force();
  version_->Read(
      now, state->directory_deadline,
      [this, state](const ClockReading& when, const RangeAnswer& answer, uint32_t version) {
        if (answer.response.outcome != Outcome::kOk) return OnNoDirectory(when, state, answer);
        state->cluster_version = version;
        GatherStores(when, state);
      });
}

void ClusterStatusCalls::GatherStores(const ClockReading& now, std::shared_ptr<CallState> state) {
  meta_->ReadStores(now, state->directory_deadline,
                    [this, state](const ClockReading& when, const RangeAnswer& answer,
                                  const std::vector<type::v1::StoreDescriptor>& stores) {
                      if (answer.response.outcome != Outcome::kOk) {
                        return OnNoDirectory(when, state, answer);
                      }
                      router_->ReplaceStores(stores);
                      if (state->list) return GatherRanges(when, state);
                      GatherCollections(when, state);
                    });
}

void ClusterStatusCalls::GatherCollections(const ClockReading& now,
                                           std::shared_ptr<CallState> state) {
  meta_->ReadCollections(now, state->directory_deadline,
                         [this, state](const ClockReading& when, const RangeAnswer& answer,
                                       const std::vector<type::v1::Collection>& all) {
                           if (answer.response.outcome != Outcome::kOk) {
                             return OnNoDirectory(when, state, answer);
                           }
                           state->response.set_collections(all.size());
                           GatherRanges(when, state);
                         });
}

void ClusterStatusCalls::GatherRanges(const ClockReading& now, std::shared_ptr<CallState> state) {
  MetaClient::RangeWalk walk;
  walk.deadline = state->directory_deadline;
  walk.page = [state](const ClockReading&, const storage::v1::MetaQueryResult& page) {
    admin::v1::GetStatusResponse& response = state->response;
    response.set_ranges(response.ranges() + page.ranges_size());
    for (const auto& range : page.ranges()) {
      for (const auto& one : range.replicas()) ++state->ranges_on[one.store_id()];
    }
    return true;
  };
  walk.done = [this, state](const ClockReading& when, const RangeAnswer& answer) {
    if (answer.response.outcome != Outcome::kOk) return OnNoDirectory(when, state, answer);
    state->response.set_meta_available(true);
    AskStores(when, state);
  };
  meta_->WalkRanges(now, std::move(walk));
}

void ClusterStatusCalls::AskStores(const ClockReading& now, std::shared_ptr<CallState> state) {
  for (const auto& store : router_->Stores()) {
    admin::v1::StoreStatus* status = state->response.add_stores();
    *status->mutable_store() = store;
    status->set_ranges(state->ranges_on[store.store_id()]);
  }
  state->stores_left = state->response.stores_size();
  if (state->stores_left == 0) return Finish(*state);
  for (int i = 0; i < state->response.stores_size(); ++i) {
    RangeCall call;
    call.kind = ForwardKind::kStoreStatus;
    call.store = StoreId(state->response.stores(i).store().store_id());
    call.deadline = std::min(state->deadline, now.boot + options_.status_wait);
    dispatcher_->Send(now, std::move(call),
                      [this, state, i](const ClockReading&, RangeAnswer answer) {
                        admin::v1::StoreStatus status;
                        if (answer.response.outcome == Outcome::kOk &&
                            status.ParseFromString(std::string(answer.response.body))) {
                          state->response.mutable_stores(i)->MergeFrom(status);
                        }
                        if (--state->stores_left > 0) return;
                        Finish(*state);
                      });
  }
}

void ClusterStatusCalls::ListStores(const ClockReading& now, CallId id, const absl::Cord& request,
                                    Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::ListStoresRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  auto state = std::make_shared<CallState>();
  state->id = id;
  state->list = true;
  state->directory_deadline = deadline;
  state->deadline = deadline;
  GatherStores(now, std::move(state));
}

void ClusterStatusCalls::OnNoDirectory(const ClockReading& now, std::shared_ptr<CallState> state,
                                       const RangeAnswer& answer) {
  if (state->list) return calls_->Finish(state->id, ToCallResult(answer, *router_));
  state->ranges_on.clear();
  AskStores(now, std::move(state));
}

void ClusterStatusCalls::Finish(const CallState& state) {
  if (!state.list) {
    admin::v1::GetStatusResponse status = state.response;
    *status.mutable_upgrade() = PlanUpgrade(state.cluster_version, status.stores()).status;
    return calls_->Finish(state.id, OkResult(status));
  }
  admin::v1::ListStoresResponse response;
  response.set_cluster_id(cluster_id_);
  *response.mutable_statuses() = state.response.stores();
  for (const auto& status : response.statuses()) *response.add_stores() = status.store();
  calls_->Finish(state.id, OkResult(response));
}

}  // namespace rasputin::server
