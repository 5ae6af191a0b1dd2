// Serves FinishUpgrade and HoldUpgrade of ClusterService.
//
// The steps are in server/front/directory/upgrader.h and upgrade_hold.h. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_UPGRADE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_UPGRADE_CALLS_H_

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/upgrader.h"

namespace rasputin::server {

class ClusterUpgradeCalls {
 public:
  ClusterUpgradeCalls(CallTable* calls, Upgrader* upgrader, const client::Router* router)
      : calls_(calls), upgrader_(upgrader), router_(router) {}

  void Finish(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Hold(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  CallTable* const calls_;
  Upgrader* const upgrader_;
  const client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_UPGRADE_CALLS_H_
