// Makes blocking unary calls to other nodes, for threads that do not serve.
//
// Each call has a connection of its own, on the client's thread. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_PEER_PEER_CLIENT_H_
#define RASPUTIN_SERVER_NET_PEER_PEER_CLIENT_H_

#include <string>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "google/protobuf/message_lite.h"
#include "server/net/transport/queue_thread.h"

namespace rasputin::server {

class Handshaker;

class PeerClient {
 public:
  // With null, calls are in plaintext. Otherwise this object must outlive the handshaker's thread.
  explicit PeerClient(Handshaker* handshaker = nullptr) : handshaker_(handshaker) {}

  // `path` is "/package.Service/Method", and the status codes are gRPC's. It waits at most
  // `timeout`, and with TLS 400 ms more for the two round trips of the handshake.
  absl::Status Call(const std::string& address, const std::string& path,
                    const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite* response, consensus::Duration timeout);

 private:
  Handshaker* const handshaker_;
  QueueThread thread_{"peer-calls"};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_PEER_CLIENT_H_
