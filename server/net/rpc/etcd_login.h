// Answers the calls Authenticate and AuthStatus of etcd's API, outside the event loop.
//
// A password is a token of Rasputin. Both calls are open to anybody, and ignore the token in their
// metadata, because clients send their old one along when they ask for a new one. The connection
// stays a stranger. The handler belongs to the socket side of the stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_ETCD_LOGIN_H_
#define RASPUTIN_SERVER_NET_RPC_ETCD_LOGIN_H_

#include <memory>

#include "server/front/rpc_table.h"
#include "server/net/rpc/stream_guard.h"
#include "server/net/transport/server_connection.h"

namespace rasputin::server {

inline bool IsLogin(Rpc rpc) {
  return rpc == Rpc::kEtcdAuthenticate || rpc == Rpc::kEtcdAuthStatus;
}

// `guard` is null at a node without certificates.
std::unique_ptr<StreamHandler> MakeLoginHandler(ServerStream* stream, Rpc rpc,
                                                ExecutorGuard* guard);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_ETCD_LOGIN_H_
