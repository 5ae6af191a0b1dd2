// Serves the streams on which a client sends many requests: kPipeline and kDialogue.
//
// A dialogue has one request under way, and its pages stay apart. The handler belongs to the socket
// side of its stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_MANY_REQUESTS_HANDLER_H_
#define RASPUTIN_SERVER_NET_RPC_MANY_REQUESTS_HANDLER_H_

#include <cstddef>
#include <memory>

#include "server/net/rpc/call_handler.h"

namespace rasputin::server {

// A pipeline takes no further message while it has reached one of these bounds. Its window then
// fills, and the client waits.
inline constexpr size_t kPipelineMessagesMax = 256;
inline constexpr size_t kPipelineRequestBytesMax = 8 << 20;
inline constexpr size_t kPipelineUnsentBytesMax = 4 << 20;
// With one more message of 1,024 operations, this stays within the default of --range-requests-max.
inline constexpr size_t kUnansweredOperationsMax = 3072;

std::unique_ptr<CallHandler> MakeManyRequestsHandler(ServerStream* stream,
                                                     const MethodTraits& method,
                                                     const ExecutorParts& executor);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_MANY_REQUESTS_HANDLER_H_
