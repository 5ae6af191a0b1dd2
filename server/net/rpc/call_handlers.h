// Turns the messages of a client's stream into calls, according to the shape of its method.
//
// A request passes the limit of entries, and the guard if the port has one. Then it is offered to
// the executor's DirectServer, and otherwise relayed into the event loop. The handlers belong to
// the socket side of the stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_CALL_HANDLERS_H_
#define RASPUTIN_SERVER_NET_RPC_CALL_HANDLERS_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "server/front/calls/entry_limit.h"
#include "server/front/ports/rpc.h"
#include "server/net/rpc/call_watch.h"
#include "server/net/rpc/relayed_call.h"
#include "server/net/rpc/server_call.h"
#include "server/net/transport/server_connection.h"

namespace rasputin::server {

class ExecutorGuard;

// A pipeline takes no further message while it has reached one of these bounds. Its window then
// fills, and the client waits.
inline constexpr size_t kPipelineMessagesMax = 256;
inline constexpr size_t kPipelineRequestBytesMax = 8 << 20;
inline constexpr size_t kPipelineUnsentBytesMax = 4 << 20;
// With one more message of 1,024 operations, this stays within the default of --range-requests-max.
inline constexpr size_t kUnansweredOperationsMax = 3072;

// See ClientPort::Methods.
struct MethodTraits {
  std::string path;
  std::optional<Rpc> rpc;  // It is set if the port has a guard, and for etcd's API.
  CallShape shape = CallShape::kUnary;
  bool frequent = false;
  bool endless = false;
  bool of_etcd = false;  // It is served only at the ports of keyspaces.
  WatchedMethod watched = {};
  EntryLimit entries = {};
};

// `method` must outlive the handler. `direct` and `guard` may be null. If the guard does not know
// the caller, this finishes the stream and returns null. Only health needs no credentials.
std::unique_ptr<StreamHandler> MakeCallHandler(ServerStream* stream, const MethodTraits& method,
                                               OpenCalls* calls, DirectServer* direct,
                                               ExecutorGuard* guard);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CALL_HANDLERS_H_
