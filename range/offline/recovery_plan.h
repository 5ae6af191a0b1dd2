// Plans the recovery of a cluster that has lost stores for good, from the reports of the survivors.
//
// The plan gives each key to exactly one range, or has an obstacle. The function is pure, so
// every survivor reaches the same plan. offline_store.h carries it out, and server/node/recovery
// explains it to the operator.

#ifndef RASPUTIN_RANGE_OFFLINE_RECOVERY_PLAN_H_
#define RASPUTIN_RANGE_OFFLINE_RECOVERY_PLAN_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "range/offline/lease_repairs.h"
#include "range/offline/lost_ranges.h"
#include "range/offline/missed_rows.h"
#include "range/offline/range_verdicts.h"

namespace rasputin::range {

struct RecoveryPlan {
  // Returns whether a range has lost its majority or all replicas.
  bool HasWork() const;

  RangeVerdicts verdicts;
  MissedRows missed;
  LeaseRepairs leases;
  // These revived ranges have missed a swap, and get the fence of their collection.
  std::map<uint64_t, uint64_t> fences;
  std::vector<NewRange> new_ranges;  // They are in key order.
  // If this is not empty, it says why the plan must not be carried out, and what to do. The rest is
  // then only what the reports suggest.
  std::string obstacle;
  // The operator has agreed to repair a range that cannot apply its log.
  bool may_omit_repairs = false;
};

// Fails as Survivors::Of does.
absl::StatusOr<RecoveryPlan> PlanRecovery(const std::vector<storage::v1::SurvivorReport>& reports,
                                          const std::vector<consensus::StoreId>& lost);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_RECOVERY_PLAN_H_
