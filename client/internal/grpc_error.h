// Converts a grpc::Status to the CallError of client/status.h.
//
// The conversion has its own header so that code which judges errors does not depend on gRPC.

#ifndef RASPUTIN_CLIENT_INTERNAL_GRPC_ERROR_H_
#define RASPUTIN_CLIENT_INTERNAL_GRPC_ERROR_H_

#include <grpcpp/support/status.h>

#include "absl/status/status.h"
#include "client/status.h"

namespace rasputin::client {

// `status` must not be OK.
inline CallError ErrorOf(const grpc::Status& status) {
  return MakeCallError(static_cast<absl::StatusCode>(status.error_code()), status.error_message(),
                       status.error_details());
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_GRPC_ERROR_H_
