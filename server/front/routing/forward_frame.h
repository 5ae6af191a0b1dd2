// Converts forwarded requests and replies to and from the values that peer frames carry.
//
// Frames hold operations and outcomes as plain numbers, because consensus/wire knows neither kv/
// nor range/. The functions check those numbers and never copy a body. They are pure and
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_FORWARD_FRAME_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_FORWARD_FRAME_H_

#include "absl/status/statusor.h"
#include "consensus/wire/frame.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

consensus::wire::ForwardRequest ToFrame(ForwardRequest request);
consensus::wire::ForwardReply ToFrame(const ForwardReply& reply);

// Returns INVALID_ARGUMENT if this version does not know the kind or the operation.
absl::StatusOr<ForwardRequest> FromFrame(consensus::wire::ForwardRequest frame);
// An outcome that this version does not know counts as unknown.
ForwardReply FromFrame(const consensus::wire::ForwardReply& frame);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_FORWARD_FRAME_H_
