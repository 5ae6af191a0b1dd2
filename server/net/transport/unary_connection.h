// A connection to another node that carries exactly one unary gRPC call, and ends with it.
//
// The class belongs to the socket side of its queue. It tells the other side of the timeout, but
// the caller enforces it, by closing the connection.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_UNARY_CONNECTION_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_UNARY_CONNECTION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/transport/connection.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

class UnaryConnection final : public Connection {
 public:
  struct Call {
    std::string authority;
    std::string path;
    absl::Cord request;
    consensus::Instant deadline;
  };
  // Is called once, with the response or the other side's status. A broken connection is
  // UNAVAILABLE.
  using Done = std::function<void(absl::StatusOr<absl::Cord>)>;

  UnaryConnection(Socket socket, const Call& call, Done done);

 private:
  void OnHeader(StreamState* stream, absl::string_view name, absl::string_view value) override;
  bool OnLastBytes(StreamState*) override { return true; }
  void OnWritten(StreamState*) override {}
  void OnStreamClosed(StreamState* stream, uint32_t error) override;
  void Dispatch() override;
  void OnEnd(const std::string& reason) override;

  const Done done_;
  StreamState stream_;
  std::optional<absl::Cord> response_;
  std::optional<absl::StatusCode> code_;
  std::string message_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_UNARY_CONNECTION_H_
