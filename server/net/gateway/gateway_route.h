// Says which call a request stands for that is not gRPC and has come to the port of a keyspace.
//
// The routes are those of etcd: /v3/..., /v3beta/..., /version, /health, /livez and /readyz. The
// function is pure.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_GATEWAY_ROUTE_H_
#define RASPUTIN_SERVER_NET_GATEWAY_GATEWAY_ROUTE_H_

#include <string>

#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

struct GatewayRoute {
  // This is "/package.Service/Method". If it is empty, the encoder's End gives the whole response.
  std::string path;
  Translation translation;
  // Anybody may make this call. The client has no say in its request, and sees only its health.
  bool is_probe = false;
};

// `is_sick` says that clients would fare better at other nodes.
GatewayRoute RouteThroughGateway(const RequestHeaders& headers, bool is_sick = false);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_GATEWAY_ROUTE_H_
