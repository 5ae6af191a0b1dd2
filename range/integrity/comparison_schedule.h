// Chooses the ranges that a store compares in the background, and reports how far it has come.
//
// It sets no timer, because leases cause turns often enough. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_INTEGRITY_COMPARISON_SCHEDULE_H_
#define RASPUTIN_RANGE_INTEGRITY_COMPARISON_SCHEDULE_H_

#include <vector>

#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/census.h"

namespace rasputin::range {

class ComparisonSchedule {
 public:
  // Arguments passed by pointer must outlive the object.
  ComparisonSchedule(const StoreOptions* options, const ReplicaTable* replicas,
                     const ClockReading& now);

  // Returns the led range whose comparison has been due the longest, or null.
  const Replica* TakeDue(const ClockReading& now);
  bool HasMore() const { return !due_.empty(); }
  // `census` must list the led ranges already.
  void AddTo(Census* census) const;

 private:
  bool IsDue(const ClockReading& now, const Replica& replica) const;
  consensus::Duration RetryInterval() const;

  const StoreOptions* const options_;
  const ReplicaTable* const replicas_;
  consensus::Instant look_at_;
  std::vector<RangeId> due_;  // The next one is the last.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_INTEGRITY_COMPARISON_SCHEDULE_H_
