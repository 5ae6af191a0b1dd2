// Implements a link that speaks the gRPC protocol directly through libnghttp2.
//
// The gRPC library costs a client more for a unary call than a fast server needs to answer it. This
// link costs a fraction of that, so it shows what the servers can do when their clients run
// elsewhere. It does not show what one application with generated stubs gets.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_HTTP2_LINK_H_
#define RASPUTIN_CLIENT_CLI_BENCH_HTTP2_LINK_H_

#include <memory>

#include "client/cli/bench/link.h"
#include "client/internal/tls/credentials.h"

namespace rasputin::client {

// With TLS, the frames that are ready together share records and one system call.
std::unique_ptr<Link> NewHttp2Link(const Credentials& credentials);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_HTTP2_LINK_H_
