// Translates outcomes into what clients see: a gRPC code, an ErrorDetail and a message.
//
// docs/reference/errors.md has the table. The functions are pure and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CALL_STATUS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CALL_STATUS_H_

#include <glog/logging.h>

#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "api/route/router.h"
#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Holds a value, or the error with which the client's call is to end.
template <typename T>
struct RefusalOr {
  RefusalOr(T found) : value(std::move(found)) {}
  RefusalOr(CallResult error) : refusal(std::move(error)) { CHECK(!ok()); }

  bool ok() const { return refusal.code == absl::StatusCode::kOk; }
  T& operator*() { return value; }
  const T& operator*() const { return value; }
  T* operator->() { return &value; }
  const T* operator->() const { return &value; }

  CallResult refusal;
  T value{};
};

struct CodeAndReason {
  absl::StatusCode code;
  rasputin::v1::ErrorReason reason;
};

// kOk gives kOk and ERROR_REASON_UNSPECIFIED.
CodeAndReason ClassifyOutcome(range::Outcome outcome, bool unreachable);

// Turns a range's answer into the result of a call. A body is passed on unchanged. An error names
// the range and its leader, as far as `router` knows them, and `conflict` (conflict_key.h).
CallResult ToCallResult(const RangeAnswer& answer, const api::Router& router,
                        const std::optional<rasputin::v1::ConflictKey>& conflict = std::nullopt);
// Returns the error for one operation of a batch. The outcome must not be kOk.
google::rpc::Status ToRpcStatus(
    const RangeAnswer& answer, const api::Router& router,
    const std::optional<rasputin::v1::ConflictKey>& conflict = std::nullopt);

// Returns an error that the front end has found itself.
CallResult RefuseCall(absl::StatusCode code, rasputin::v1::ErrorReason reason, std::string message);
// Returns INVALID_ARGUMENT with the message of `status`.
CallResult RefuseInvalid(const absl::Status& status);
// Works like RefuseInvalid, but passes on the UNAVAILABLE of CheckNotAhead as CLOCKS_DIFFER.
CallResult RefuseChecked(const absl::Status& status);
CallResult RefusePrecondition(std::string message);
// Refuses a position or a call that belongs to another history [T-41].
CallResult RefuseOtherHistory(std::string message);

// Returns false if the bounds of the range are too long beside the other keys of the detail.
bool FitsDetail(const range::RangeDescriptor& range, const rasputin::v1::ErrorDetail& detail);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CALL_STATUS_H_
