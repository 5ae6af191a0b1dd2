// Serves TransferLease of ClusterService, for operators and for the placement controller.
//
// The call succeeds once the target store serves the range. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_LEASE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_LEASE_CALLS_H_

#include <memory>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class ClusterLeaseCalls {
 public:
  ClusterLeaseCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                    Dispatcher* dispatcher, LeaderFinder* leader_finder, client::Router* router);

  void TransferLease(const ClockReading& now, CallId id, const absl::Cord& request,
                     Instant deadline);

 private:
  struct Transfer;

  void StepTransfer(const ClockReading& now, std::shared_ptr<Transfer> transfer);
  void AskForHandover(const ClockReading& now, std::shared_ptr<Transfer> transfer, StoreId leader);
  void RetryTransfer(const ClockReading& now, std::shared_ptr<Transfer> transfer);

  const Duration attempt_wait_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  LeaderFinder* const leader_finder_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_LEASE_CALLS_H_
