// Says how the client port serves the calls of one method.
//
// The port fills it in once, and any thread may then read it.

#ifndef RASPUTIN_SERVER_NET_RPC_METHOD_TRAITS_H_
#define RASPUTIN_SERVER_NET_RPC_METHOD_TRAITS_H_

#include <optional>
#include <string>

#include "server/front/calls/entry_limit.h"
#include "server/front/ports/rpc.h"
#include "server/front/rpc_table.h"
#include "server/net/rpc/call_watch.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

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

inline bool WritesMetrics(const MethodTraits& method) {
  return method.rpc == Rpc::kMetricsExport || method.rpc == Rpc::kRemoteStorageWritePrometheus;
}

// Returns whether a call of etcd's API does no harm if it is executed twice.
inline bool IsRepeatable(const MethodTraits& method) {
  return method.shape == CallShape::kDuplex || RowOf(*method.rpc).rule.effect == Effect::kNone;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_METHOD_TRAITS_H_
