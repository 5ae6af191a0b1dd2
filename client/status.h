// What a failed call means: from gRPC's code and our ErrorDetail to a decision and a sentence.
//
// Pure, and without gRPC, so that the simulator's callers judge by the same. An error without an
// ErrorDetail was raised by gRPC or the network: a mutation's outcome is then unknown
// (docs/reference/errors.md).

#ifndef RASPUTIN_CLIENT_STATUS_H_
#define RASPUTIN_CLIENT_STATUS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "api/route/retry_policy.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

// What a call that failed has brought. The numbers of gRPC's codes are those of absl::StatusCode by
// definition.
struct CallError {
  absl::StatusCode code = absl::StatusCode::kUnknown;
  std::string message;
  std::optional<v1::ErrorDetail> detail;  // Set: Rasputin itself raised the error.
};
// `details`: what came in `grpc-status-details-bin`, an encoded google.rpc.Status; else no detail.
CallError MakeCallError(absl::StatusCode code, const std::string& message,
                        const std::string& details);

// How the retry policy sees it. Must not be OK (CHECK).
api::Failure FailureOf(const CallError& error);

// The same code and message; the reason is kept as a payload. An error whose outcome is unknown has
// the code UNKNOWN unless gRPC said DEADLINE_EXCEEDED or CANCELLED. A message that gRPC refused for
// its size has no detail and was not executed all the same: it gets the reason INVALID_ARGUMENT.
absl::Status ToAbslStatus(const CallError& error);

// Whether a store said that it knows no leader of a range, which it names.
bool SaysNoLeader(const v1::ErrorDetail& detail);
// Not executed, because the range in `detail` has no leader. Code UNAVAILABLE, reason NOT_LEADER.
// `cause` is what the node has said, which alone knows whether a majority is missing.
absl::Status NoLeaderError(const v1::ErrorDetail& detail, const std::string& cause = "");
// A node says this if too few stores of a range answer it.
inline constexpr char kNeedsMajority[] = "it needs a majority of its stores up and connected";

// It ends the error of a node that does not know a call or a field [L-36].
inline constexpr char kUpgradeAdvice[] =
    "upgrade the cluster, because this client needs at least version 0.6.0";

// It ends the message of an error that has a key, in this library and in the one for C.
inline constexpr char kConflictKeyHint[] =
    "; ConflictKeyOf(status), or the error's field `conflict`, has the key";

// The node has no such method: not executed. Code UNIMPLEMENTED without a reason.
absl::Status NotAClientPortError(const std::string& address);
// No node was asked: not executed. Code UNAVAILABLE, reason STORE_UNREACHABLE.
absl::Status NotReachedError(const std::string& message);
// Not begun, because its time was over. Code and reason DEADLINE_EXCEEDED.
absl::Status NoTimeLeftError();
// Not sent, because it breaks a rule. Code and reason INVALID_ARGUMENT.
absl::Status InvalidRequestError(const std::string& message);
// Code UNKNOWN, reason OUTCOME_UNKNOWN.
absl::Status OutcomeUnknownError(const std::string& message);
// A transaction changed nothing, because others were in its way. Code ABORTED, reason CONFLICT.
absl::Status ConflictError(const std::string& message);
// Makes the same error with the key that ConflictKeyOf returns.
absl::Status ConflictError(const std::string& message, const v1::ConflictKey& key);
// Nothing was changed, because a condition does not hold. Code and reason FAILED_PRECONDITION.
absl::Status UnmetConditionError(const std::string& message);
// Returns an error with the same code and message, for which OutcomeIsUnknown is false.
absl::Status AsNotExecuted(const absl::Status& error);

// Returns whether other transactions were in the way. Nothing was changed, so try again.
bool IsConflict(const absl::Status& status);
// Returns the key or interval on which such a call has lost, if a node has named one [L-46].
std::optional<v1::ConflictKey> ConflictKeyOf(const absl::Status& status);
// Returns whether the history does not reach back to the version. Begin with a new snapshot.
bool HistoryIsGone(const absl::Status& status);
// Returns the lowest version that the range of such an error can still read, or 0 if it is unknown.
uint64_t OldestVersionOf(const absl::Status& status);

// The reason kept by ToAbslStatus; UNSPECIFIED: none.
v1::ErrorReason ReasonOf(const absl::Status& status);
// Whether the mutation that failed like this may or may not have been executed. Of errors without a
// reason only UNIMPLEMENTED says that it was not.
bool OutcomeIsUnknown(const absl::Status& status);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_STATUS_H_
