// Decides which ranges have lost their majority for good, and from which survivor to recover each.
// The inputs are the reports of the surviving stores and the operator's list of lost stores.
//
// The function is pure, so every survivor reaches the same plan. offline_store.h carries the plan
// out, and server/node/recovery explains it to the operator.

#ifndef RASPUTIN_RANGE_OFFLINE_RECOVERY_PLAN_H_
#define RASPUTIN_RANGE_OFFLINE_RECOVERY_PLAN_H_

#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

struct RangeVerdict {
  consensus::RangeId range;
  // This is true if the surviving stores form a quorum of some replica's current configuration. The
  // range then elects a leader by itself and must be left alone.
  bool keeps_majority = false;
  // Otherwise the replica on `survivor` goes on alone. It has the greatest (last term, last index),
  // which is `position`; the lowest store id breaks a tie. The replicas on `others` are removed.
  consensus::StoreId survivor;
  consensus::LogPosition position;
  std::vector<consensus::StoreId> others;

  friend bool operator==(const RangeVerdict& a, const RangeVerdict& b);
};

// Returns the verdicts sorted by range id. Returns INVALID_ARGUMENT if there is no report, a store
// reports twice, or a lost store reports. Returns FAILED_PRECONDITION if the reports come from
// different clusters, or if a range to be recovered has a replica on a store that is neither lost
// nor reported, because that replica might hold more.
absl::StatusOr<std::vector<RangeVerdict>> PlanRecovery(
    const std::vector<storage::v1::StoreReport>& reports,
    const std::vector<consensus::StoreId>& lost);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_RECOVERY_PLAN_H_
