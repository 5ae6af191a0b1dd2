// Serves TxnService.Snapshot: takes a snapshot of several intervals [T-18], or prolongs one.
//
// The node remembers nothing of the client afterwards, so any node can prolong a snapshot. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_SNAPSHOT_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_SNAPSHOT_CALLS_H_

#include <cstdint>
#include <vector>

#include "server/front/calls/call_table.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class SnapshotCalls : public FrontPart {
 public:
  SnapshotCalls(PartList* parts, const FrontOptions* options, api::Router* router, MetaClient* meta,
                CallTable* calls, ProtectedTimestamps* protections, RealTimeOrder* order)
      : FrontPart(parts),
        options_(options),
        router_(router),
        meta_(meta),
        calls_(calls),
        protections_(protections),
        order_(order) {}

  Task<CallResult> Snapshot(OpenCall call);

 private:
  // Protects the snapshot, and answers. With `ordered`, the answer waits for its version [T-26].
  Task<CallResult> Take(std::vector<CollectionInterval> intervals, uint64_t at, Duration lasts,
                        bool ordered, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  MetaClient* const meta_;
  CallTable* const calls_;
  ProtectedTimestamps* const protections_;
  RealTimeOrder* const order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_SNAPSHOT_CALLS_H_
