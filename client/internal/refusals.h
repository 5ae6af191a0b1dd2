// Makes and recognises the errors that concern credentials and permissions.
//
// None of them was executed. The functions are pure.

#ifndef RASPUTIN_CLIENT_INTERNAL_REFUSALS_H_
#define RASPUTIN_CLIENT_INTERNAL_REFUSALS_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/status.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

// Returns the error of a call that was not sent because its credentials are unusable or do not fit.
inline absl::Status CredentialsError(absl::string_view message) {
  return ToAbslStatus({absl::StatusCode::kUnauthenticated, std::string(message), {}});
}

// Tells whether the node could not even begin to route the call, as one without a current copy of
// the permissions. Another node should be asked, even if this one leads the range.
inline bool IsCutOff(const CallError& error) {
  return error.detail.has_value() && error.detail->reason() == v1::ERROR_REASON_STORE_UNREACHABLE &&
         !error.detail->has_range();
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_REFUSALS_H_
