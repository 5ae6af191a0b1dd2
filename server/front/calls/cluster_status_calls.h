// Serves GetStatus and ListStores of ClusterService.
//
// Both read the directory and then ask every store. GetStatus limits the time for each part, so it
// also answers while half of the cluster is down. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_STATUS_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_STATUS_CALLS_H_

#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class ClusterStatusCalls {
 public:
  ClusterStatusCalls(const FrontOptions& options, const storage::v1::StoreManifest& manifest,
                     CallTable* calls, MetaClient* meta, ClusterVersion* version,
                     Dispatcher* dispatcher, client::Router* router);

  void GetStatus(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void ListStores(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  struct CallState;

  // These are the steps, in order. ListStores skips the collections.
  void GatherStores(const ClockReading& now, std::shared_ptr<CallState> state);
  void GatherCollections(const ClockReading& now, std::shared_ptr<CallState> state);
  void GatherRanges(const ClockReading& now, std::shared_ptr<CallState> state);
  void AskStores(const ClockReading& now, std::shared_ptr<CallState> state);
  // Handles a failed read of the meta range.
  void OnNoDirectory(const ClockReading& now, std::shared_ptr<CallState> state,
                     const RangeAnswer& answer);
  void Finish(const CallState& state);

  const FrontOptions options_;
  const uint64_t cluster_id_;
  CallTable* const calls_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_STATUS_CALLS_H_
