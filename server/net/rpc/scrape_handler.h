// Serves GET /metrics at the port of a keyspace.
//
// Another thread makes the page, so the executor does not wait for it. The caller judges the
// permissions. The handler belongs to the socket side of the stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_SCRAPE_HANDLER_H_
#define RASPUTIN_SERVER_NET_RPC_SCRAPE_HANDLER_H_

#include <memory>

#include "server/net/transport/server_connection.h"

namespace rasputin::server {

// Returns whether a stream that is not gRPC asks a keyspace's port for its metrics.
bool IsScrape(const ServerStream& stream);
// Opens such a stream. Unless `is_allowed`, this answers with the status 401 and returns null.
std::unique_ptr<StreamHandler> MakeScrapeHandler(ServerStream* stream, bool is_allowed);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_SCRAPE_HANDLER_H_
