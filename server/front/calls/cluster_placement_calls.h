// Serves GetPlan, SetPlacement, DrainStore and DecommissionStore of ClusterService.
//
// An operator's request is written to the meta range, and the plan comes from that range's leader.
// The class moves nothing itself; server/front/autopilot/placement_controller.h does. It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_PLACEMENT_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_PLACEMENT_CALLS_H_

#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class ClusterPlacementCalls {
 public:
  ClusterPlacementCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                        Dispatcher* dispatcher, client::Router* router);

  void GetPlan(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void SetPlacement(const ClockReading& now, CallId id, const absl::Cord& request,
                    Instant deadline);
  void DrainStore(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void DecommissionStore(const ClockReading& now, CallId id, const absl::Cord& request,
                         Instant deadline);

 private:
  struct Drain;

  // Learns the meta range's leader from a read, then asks it for the plan. Repeats both on failure.
  void FindController(const ClockReading& now, CallId id, Instant deadline);
  void AskController(const ClockReading& now, CallId id, Instant deadline);
  void AskAgain(const ClockReading& now, CallId id, Instant deadline, const RangeAnswer& answer);

  // These are the steps of DrainStore, in order.
  void ReadStores(const ClockReading& now, std::shared_ptr<Drain> drain);
  void CheckStores(const ClockReading& now, std::shared_ptr<Drain> drain,
                   const std::vector<type::v1::StoreDescriptor>& stores);
  void CheckRanges(const ClockReading& now, std::shared_ptr<Drain> drain);
  void SetState(const ClockReading& now, std::shared_ptr<Drain> drain);
  // Asks the controller whether placement is running, and warns in the response if it is not.
  void FinishDrain(const ClockReading& now, std::shared_ptr<Drain> drain);

  const FrontOptions options_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_PLACEMENT_CALLS_H_
