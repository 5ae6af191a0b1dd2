// Asks the system's resolver for the addresses of hosts, so that a node finds what other programs
// on its machine find.
//
// That resolver blocks and cannot be cancelled. So each name is looked up on a thread of its own,
// and all who ask meanwhile share the answer. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_HOST_RESOLVER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_HOST_RESOLVER_H_

#include <sys/socket.h>

#include <functional>
#include <future>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "api/route/host_port.h"
#include "consensus/core/types.h"

namespace rasputin::server {

struct SocketAddress {
  sockaddr_storage bytes{};
  socklen_t size = 0;
};

class HostResolver {
 public:
  // It holds at least one address.
  using Result = absl::StatusOr<std::vector<SocketAddress>>;
  // It may block, and is called on several threads at once.
  using Resolve = std::function<Result(const api::HostPort& name)>;
  struct Answer {
    Result result;
    consensus::Instant fresh_until;
  };

  // This one calls getaddrinfo. It is never destroyed, so a silent name server delays no exit.
  static HostResolver* OfSystem();

  // The destructor waits for all lookups.
  explicit HostResolver(Resolve resolve) : resolve_(std::move(resolve)) {}

  // Returns at once, and needs no thread for an IP address. Addresses serve later callers for twice
  // as long as their lookup took, so even callers who never wait that long get them in the end.
  std::shared_future<Answer> Ask(const api::HostPort& where);

  static bool HasCome(const std::shared_future<Answer>& answer);

 private:
  const Resolve resolve_;
  std::mutex mutex_;  // Guards the lookups.
  // An entry leaves only after its thread has ended, so no caller has to join that.
  std::map<std::string, std::shared_future<Answer>> lookups_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_HOST_RESOLVER_H_
