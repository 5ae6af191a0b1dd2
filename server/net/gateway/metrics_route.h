// Says which call a request stands for that is not gRPC and has come to the client port.
//
// The routes are /v1/metrics of OTLP, and /api/v1/write and /api/v1/read of Prometheus. A sender
// whose head is wrong still gets a call, with a decoder that refuses, so that its permissions are
// checked and `doctor` learns of it. The function is pure.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_METRICS_ROUTE_H_
#define RASPUTIN_SERVER_NET_GATEWAY_METRICS_ROUTE_H_

#include "server/net/gateway/gateway_route.h"
#include "server/net/transport/grpc_headers.h"

namespace rasputin::server {

// Is the answer to the other signals of OpenTelemetry.
inline constexpr char kOnlyMetrics[] =
    "Rasputin takes only the metrics of OpenTelemetry; send traces and logs elsewhere, or set "
    "OTEL_TRACES_EXPORTER=none and OTEL_LOGS_EXPORTER=none";

GatewayRoute RouteToMetrics(const RequestHeaders& headers);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_METRICS_ROUTE_H_
