// Translates a remote write of version 2.0 into one of version 1.0.
//
// The two have no field in common, so a message tells its version whatever its headers said.
// Metadata and the times at which counters began are left out. The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_WRITE_V2_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_WRITE_V2_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"

namespace rasputin::server {

// Leaves a message as it is unless it has a field of 2.0. The error is INVALID_ARGUMENT.
absl::Status TranslateWriteV2(absl::Cord* message);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_WRITE_V2_H_
