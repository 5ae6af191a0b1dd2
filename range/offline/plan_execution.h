// Carries out one store's part of a recovery's plan.
//
// A replica gets its quorum last, when its bounds are as planned. So an interrupted run leaves no
// overlap that could serve, and may be repeated. It is not thread-safe.

#ifndef RASPUTIN_RANGE_OFFLINE_PLAN_EXECUTION_H_
#define RASPUTIN_RANGE_OFFLINE_PLAN_EXECUTION_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "range/offline/offline_store.h"
#include "range/offline/recovery_plan.h"

namespace rasputin::range {

// The plan must have no obstacle, and the store must have forgotten the lost ones. `note` gets a
// phrase without keys for each finished step. Returns FAILED_PRECONDITION if the store is not as
// its report says.
absl::Status ExecutePlan(const RecoveryPlan& plan, OfflineStore* store,
                         const std::function<absl::Status(const std::string&)>& note);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_PLAN_EXECUTION_H_
