// Finds the addresses of HOST:PORT with c-ares, without blocking and without a thread.
//
// Each lookup reads the system's hosts and resolver settings anew, and nothing is cached. The form
// "dns://SERVER:PORT/HOST:PORT" asks a given name server. The class belongs to the socket side of
// its queue, and removes itself when it is done.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_NAME_LOOKUP_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_NAME_LOOKUP_H_

#include <ares.h>
#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "server/net/transport/event_queue.h"

namespace rasputin::server {

struct SocketAddress {
  sockaddr_storage bytes{};
  socklen_t size = 0;
};

class NameLookup final : public Watcher {
 public:
  // It holds at least one address. DEADLINE_EXCEEDED means that no name server answered in time.
  using Result = absl::StatusOr<std::vector<SocketAddress>>;

  // `done` is called once, in a round of the queue.
  NameLookup(std::string target, consensus::Duration timeout, std::function<void(Result)> done);
  ~NameLookup() override;

 private:
  static void OnSocket(void* self, int fd, int reads, int writes);
  static void OnAnswer(void* self, int status, int timeouts, ares_addrinfo* answer);

  void OnAdded() override { Schedule(); }
  void OnReady(uint32_t events) override;
  void OnTimer(consensus::Instant) override { OnReady(0); }
  void Start();

  const std::string target_;
  const consensus::Instant deadline_;
  const std::function<void(Result)> done_;
  ares_channel channel_ = nullptr;
  std::set<int> sockets_;
  std::optional<Result> result_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_NAME_LOOKUP_H_
