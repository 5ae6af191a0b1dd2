// Turns the messages of a client's stream into calls, according to the shape of its method.
//
// A request passes the limit of entries, the guard if the port has one, and the limit of its user.
// Then it is offered to the executor's DirectServer, and otherwise relayed into the event loop. The
// handlers belong to the socket side of the stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_CALL_HANDLERS_H_
#define RASPUTIN_SERVER_NET_RPC_CALL_HANDLERS_H_

#include <memory>

#include "server/net/rpc/call_handler.h"
#include "server/net/rpc/method_traits.h"
#include "server/net/transport/server_stream.h"

namespace rasputin::server {

// `method` must outlive the handler. If the guard does not know the caller, this finishes the
// stream and returns null. Only health needs no credentials.
std::unique_ptr<StreamHandler> MakeCallHandler(ServerStream* stream, const MethodTraits& method,
                                               const ExecutorParts& executor);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CALL_HANDLERS_H_
