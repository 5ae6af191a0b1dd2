// Turns the statuses of the C++ client into the errors of the C interface [L-6].
//
// The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_ERRORS_H_
#define RASPUTIN_CLIENT_C_SRC_ERRORS_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "client/c/include/rasputin.h"

namespace rasputin::client::c {

// Only a call that writes can have an unknown outcome.
enum class Effect { kReads, kWrites };

struct ErrorDeleter {
  void operator()(rasputin_error* error) const { rasputin_error_free(error); }
};
using OwnedError = std::unique_ptr<rasputin_error, ErrorDeleter>;

// Returns null for OK.
rasputin_error* NewError(const absl::Status& status, Effect effect = Effect::kReads);

// Adds `suffix` to the message.
OwnedError CopyOfError(const rasputin_error& error, const std::string& suffix = "");

// Carries the error of a program's callback past the C++ client, which knows only statuses.
class CallbackError {
 public:
  // Takes the error over, and returns a status that stands for it. Null gives OK.
  absl::Status Keep(rasputin_error* error);
  // Gives the error up if `status` stands for it, and otherwise returns null.
  rasputin_error* ReleaseFor(const absl::Status& status);

 private:
  OwnedError error_;
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_ERRORS_H_
