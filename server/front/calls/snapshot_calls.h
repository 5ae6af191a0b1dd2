// Serves TxnService.Snapshot: takes a snapshot of several intervals [T-18], or prolongs one.
//
// The node remembers nothing of the client afterwards, so any node can prolong a snapshot. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_SNAPSHOT_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_SNAPSHOT_CALLS_H_

#include <memory>

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/holds.h"
#include "server/front/history/real_time_order.h"

namespace rasputin::server {

class SnapshotCalls {
 public:
  // All pointers must outlive the object.
  SnapshotCalls(const FrontOptions* options, CallTable* calls, MetaClient* meta, Holds* holds,
                RealTimeOrder* order, const client::Router* router);

  void Start(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  struct Call;

  // Finds the collections of the remaining intervals, and then calls Take.
  void Resolve(const ClockReading& now, const std::shared_ptr<Call>& call);
  // Returns false if it has refused the call.
  bool AddInterval(const type::v1::Collection& collection, Call* call);
  void Take(const ClockReading& now, const std::shared_ptr<Call>& call);

  const FrontOptions* const options_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Holds* const holds_;
  RealTimeOrder* const order_;
  const client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_SNAPSHOT_CALLS_H_
