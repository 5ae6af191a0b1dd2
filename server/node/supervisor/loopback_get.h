// Passes a request of HTTP on to the stores of this node, which listen on the loopback.
//
// A store judges the request as if it had come directly, because all that the server keeps of its
// headers is passed on. The function blocks, and is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_LOOPBACK_GET_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_LOOPBACK_GET_H_

#include <chrono>
#include <optional>
#include <vector>

#include "api/console/http/http_request.h"
#include "api/console/http/http_server.h"

namespace rasputin::server {

// Asks all ports at once. A port that gives no whole answer in time has no value.
std::vector<std::optional<api::HttpResponse>> GetFromLoopback(const std::vector<int>& ports,
                                                              const api::HttpRequest& request,
                                                              std::chrono::milliseconds timeout);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_LOOPBACK_GET_H_
