// Serves ListHolds and EndHolds of CollectionService [T-63].
//
// Both ask the ranges instead of the nodes, so they also find the holds of nodes that have died or
// restarted. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_HOLD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_HOLD_CALLS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/range_closer.h"

namespace rasputin::server {

class HoldCalls {
 public:
  // All pointers must outlive the object.
  HoldCalls(CallTable* calls, MetaClient* meta, ClusterVersion* version, RangeCloser* closer,
            const client::Router* router)
      : calls_(calls), meta_(meta), version_(version), closer_(closer), router_(router) {}

  void List(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void End(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  using Found = std::function<void(const ClockReading& now, uint64_t collection,
                                   const RangeCloser::Result& ranges)>;

  // Asks all ranges of the collection, once `cluster_version` is in force.
  void Find(const ClockReading& now, CallId id, const std::string& name, uint32_t cluster_version,
            Instant deadline, const Found& found);
  // Finishes the call if the answer is a failure.
  bool Failed(CallId id, const RangeAnswer& answer);

  CallTable* const calls_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  RangeCloser* const closer_;
  const client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_HOLD_CALLS_H_
