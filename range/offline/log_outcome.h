// Works out the bounds and members that a stopped replica will have if its whole log is committed.
//
// It follows only the descriptor, and reads no user's row. So it misses the rare split or drop that
// rows make the replica refuse. OfflineStore compares the outcome with what really happens.

#ifndef RASPUTIN_RANGE_OFFLINE_LOG_OUTCOME_H_
#define RASPUTIN_RANGE_OFFLINE_LOG_OUTCOME_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// Calls `visit` for each entry of the replica's log that it has not applied, until one fails.
absl::Status VisitUnapplied(const storage::v1::ReplicaReport& replica,
                            const consensus::log::SharedLog& log,
                            absl::FunctionRef<absl::Status(const consensus::Entry&)> visit);

absl::StatusOr<storage::v1::LogOutcome> PredictOutcome(const storage::v1::ReplicaReport& replica,
                                                       const consensus::log::SharedLog& log,
                                                       kv::Engine* engine);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_LOG_OUTCOME_H_
