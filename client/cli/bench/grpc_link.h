// Implements a link with the C interface of the gRPC library, at the least cost that it allows.
//
// A unary call is one batch of operations on a registered method. The channels are made from our
// own sockets, which leaves out name resolution and load balancing, and lets us cork the sockets.
// gRPC allows that only in plaintext, so with TLS the channels are ordinary ones and cost more.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_GRPC_LINK_H_
#define RASPUTIN_CLIENT_CLI_BENCH_GRPC_LINK_H_

#include <chrono>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/bench/link.h"
#include "client/internal/tls/credentials.h"

namespace rasputin::client {

// All calls must have ended before the link is destroyed.
std::unique_ptr<Link> NewGrpcLink(const Credentials& credentials);

// Makes one unary call on a connection of its own.
absl::StatusOr<std::string> CallOnce(const std::string& address, const Credentials& credentials,
                                     const char* method, const std::string& request,
                                     std::chrono::milliseconds timeout);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_GRPC_LINK_H_
