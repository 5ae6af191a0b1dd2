// Gives some calls another deadline than their client's, or a way to cancel them.
//
// Pass it to `With` of Client, Log, Objects, Timeseries or Admin. A field that is not set keeps the
// value of the object whose `With` is called.

#ifndef RASPUTIN_CLIENT_CALL_OPTIONS_H_
#define RASPUTIN_CLIENT_CALL_OPTIONS_H_

#include <chrono>
#include <optional>

#include "client/cancellation.h"

namespace rasputin::client {

struct CallOptions {
  // It replaces ClientOptions::deadline.
  std::optional<std::chrono::milliseconds> deadline{};
  // It makes present and later calls fail with CANCELLED. A cancelled write has an unknown outcome.
  // It must outlive the result of `With`, and all readers that this has opened.
  const Cancellation* cancellation = nullptr;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CALL_OPTIONS_H_
