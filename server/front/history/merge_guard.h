// Keeps a merge from cutting off history that a snapshot or a subscription holds [T-6].
//
// A merged window begins at the later of the two horizons. If a hold lies below that, the guard
// keeps the other window open from its present horizon, so that the hold can move past it. The
// class has no state, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_MERGE_GUARD_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_MERGE_GUARD_H_

#include "server/front/directory/cluster_version.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class MergeGuard {
 public:
  // All pointers must outlive the object.
  MergeGuard(const FrontOptions* options, const ClusterVersion* cluster_version,
             Dispatcher* dispatcher);

  // Answers kOk if the ranges may merge now, perhaps at once. If a hold is in the way, the outcome
  // is kFailedPrecondition with a `retry_after`.
  void Check(const ClockReading& now, const range::RangeDescriptor& left,
             const range::RangeDescriptor& right, Instant deadline, Dispatcher::Done done);

 private:
  struct Pair;

  void Judge(const ClockReading& now, const Pair& pair);

  const HistoryOptions options_;
  const ClusterVersion* const cluster_version_;
  Dispatcher* const dispatcher_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_MERGE_GUARD_H_
