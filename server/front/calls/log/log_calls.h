// Serves LogService, and gives Upkeep the job that trims streams.
//
// It checks each request and finds its collection. Appends, reads and groups then go to classes of
// their own. kv/log/README.md has the rules. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_CALLS_H_

#include <memory>

#include "absl/strings/cord.h"
#include "server/front/admission/front_counters.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"
#include "server/front/ports/ports.h"

namespace rasputin::inspection::v1 {
class StoreHealth;
}

namespace rasputin::server {

class ClusterVersion;
class Coordinator;
class Holds;
class LeaseRanges;

class LogCalls {
 public:
  // All pointers must outlive the object.
  LogCalls(const StorePort* store, const ClusterVersion* version, Items* items, InnerCalls* inner,
           Upkeep* upkeep, Coordinator* coordinator, LeaseRanges* leases, const Holds* holds,
           RecordLogCounters* counters);
  ~LogCalls();

  static bool Serves(Method method) {
    return method >= Method::kLogAppend && method <= Method::kLogPoll;
  }

  // Only a read may come without a deadline.
  void Start(const ClockReading& now, CallId id, Method method, absl::Cord request,
             Instant deadline);
  // Both ignore the ids of other calls.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id);
  // Sends the appends that have gathered. Returns true if there were any.
  bool Run(const ClockReading& now);
  bool HasWork() const;
  void CountWaits(const ClockReading& now, WaitTally* tally) const;
  // See GroupMonitor::Report.
  void ReportGroups(const ClockReading& now, inspection::v1::StoreHealth* health) const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_CALLS_H_
