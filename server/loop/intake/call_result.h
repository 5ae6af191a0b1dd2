// Converts a status or a response into the result of a call that a node answers by itself.
//
// UNAVAILABLE gets the error reason "store unreachable". INVALID_ARGUMENT and NOT_FOUND get the
// reasons of the same names, and all other codes get "failed precondition". The functions are pure.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_CALL_RESULT_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_CALL_RESULT_H_

#include "absl/status/status.h"
#include "google/protobuf/message_lite.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

CallResult ToResult(const absl::Status& status);
CallResult ToResult(const google::protobuf::MessageLite& message);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_CALL_RESULT_H_
