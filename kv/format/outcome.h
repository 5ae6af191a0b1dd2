// The result of an operation: a code, and either the encoded response or an error message.
//
// It is a plain, thread-compatible value.

#ifndef RASPUTIN_KV_FORMAT_OUTCOME_H_
#define RASPUTIN_KV_FORMAT_OUTCOME_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "api/text/reason.h"

namespace rasputin::kv {

enum class OutcomeCode : uint8_t {
  kOk = 1,
  kInvalidArgument = 2,    // `message` names the limit and the actual value.
  kSessionExpired = 3,     // The session table has forgotten the request; its outcome is unknown.
  kResourceExhausted = 4,  // A limit on resources was reached, or the engine is stalled.
  kFailedPrecondition = 5,
  kNotFound = 6,
  kAlreadyExists = 7,
  kLocked = 8,       // A lock stands in the way, and nothing was changed or remembered.
  kHistoryGone = 9,  // The version lies below the horizon, which `version` gives.
  kNotClosed = 10,   // The read can be answered once the range is closed at `version`.
  kTooLong = 11,     // The command must be applied in slices [H-23]. No caller gets this code.
};

struct Outcome {
  OutcomeCode code = OutcomeCode::kOk;
  absl::Cord response;  // With kOk, this is the operation's encoded response message.
  std::string message;  // With other codes, this is a sentence for the user without keys or values.
  // For a scan, this is the user key before which the page ended. It is empty if the page reached
  // the end of the collection.
  std::string scanned_to{};
  uint64_t version = 0;  // See kHistoryGone and kNotClosed.
  api::Reason reason = api::Reason::kNone;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_OUTCOME_H_
