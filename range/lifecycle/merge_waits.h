// Wakes a range whose merge command waits for the local replica of its right neighbour.
//
// A merge is applied only after that replica has applied its freeze. Replica checks this
// condition. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_MERGE_WAITS_H_
#define RASPUTIN_RANGE_LIFECYCLE_MERGE_WAITS_H_

#include <map>

#include "range/replica/replica.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class MergeWaits {
 public:
  // Arguments passed by pointer must outlive the object.
  explicit MergeWaits(ReplicaTable* replicas);

  // Registers `left`, whose awaited() is set, and tells the right replica that the awaited position
  // is committed.
  void Await(const ClockReading& now, const Replica& left);
  // Wakes the range that waits for `right`, which has just started or applied more entries.
  void OnProgress(RangeId right);

 private:
  ReplicaTable* const replicas_;

  std::map<RangeId, RangeId> left_by_right_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_MERGE_WAITS_H_
