// Keeps what the client port remembers from one call of a connection to the next.
//
// It belongs to the socket side of the connection's queue, and outlives its streams' handlers.

#ifndef RASPUTIN_SERVER_NET_RPC_PORT_MEMO_H_
#define RASPUTIN_SERVER_NET_RPC_PORT_MEMO_H_

#include <cstdint>
#include <list>
#include <string>

#include "absl/strings/string_view.h"
#include "server/front/rpc_table.h"
#include "server/net/rpc/call_window.h"
#include "server/net/rpc/client_rates.h"
#include "server/net/transport/server_stream.h"

namespace rasputin::server {

class PortMemo final : public ConnectionMemo {
 public:
  static PortMemo* Of(ServerStream* stream);

  // Returns the window of such calls, which stays theirs until it is idle. Returns null if the
  // connection has calls of too many kinds under way.
  CallWindow* WindowOf(Rpc rpc, absl::string_view collection);

  int64_t plaintext_reported_at_seconds = 0;
  ClientRates::Place place_in_rates;  // It is that of the last call.

 private:
  struct Kind {
    Rpc rpc;
    std::string collection;
    CallWindow window;
  };

  std::list<Kind> kinds_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_PORT_MEMO_H_
