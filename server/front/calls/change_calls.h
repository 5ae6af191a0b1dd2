// Serves Subscribe and Watch of ChangeService.
//
// This class checks the requests and finds their collections. The work is done in
// server/front/changes. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CHANGE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CHANGE_CALLS_H_

#include <functional>
#include <string>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/changes/change_context.h"
#include "server/front/changes/subscriptions.h"
#include "server/front/changes/watches.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

class ChangeCalls {
 public:
  // All pointers must outlive the object.
  ChangeCalls(const ChangeContext& context, CallTable* calls, MetaClient* meta,
              ClusterVersion* cluster_version, const client::Router* router);

  // `deadline` limits only the time until the first response.
  void Subscribe(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Watch(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Resume(CallId id) { subscriptions_.Resume(id); }
  void Cancel(CallId id);

  bool Run(const ClockReading& now) { return subscriptions_.Run(now); }
  bool HasWork() const { return subscriptions_.HasWork(); }
  void CountWaits(const ClockReading& now, WaitTally* tally) const {
    subscriptions_.CountWaits(now, tally);
    watches_.CountWaits(tally);
  }

 private:
  using Begin = std::function<void(const ClockReading& now, const type::v1::Collection&)>;

  // Checks the cluster version and finds the collection. Calls `begin` if the client still waits.
  void Prepare(const ClockReading& now, CallId id, const std::string& name, Instant deadline,
               Begin begin);
  // Calls `start` if the client still waits, and the interval may have given the position `after`.
  void IfReached(const ClockReading& now, CallId id, const CollectionInterval& interval,
                 uint64_t after, Instant deadline, std::function<void(const ClockReading&)> start);
  void Finish(CallId id, const RangeAnswer& answer);

  const ChangeContext context_;
  CallTable* const calls_;
  MetaClient* const meta_;
  ClusterVersion* const cluster_version_;
  const client::Router* const router_;
  Subscriptions subscriptions_;
  Watches watches_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CHANGE_CALLS_H_
