// Implements host_resolver.h.

#include "server/net/transport/host_resolver.h"

#include <netdb.h>
#include <pthread.h>

#include <chrono>
#include <cstring>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

HostResolver::Result GetAddressInfo(const api::HostPort& where, int flags) {
  addrinfo hints{};
  hints.ai_flags = flags | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error =
      getaddrinfo(where.host.c_str(), absl::StrCat(where.port).c_str(), &hints, &found);
  if (error != 0) return absl::NotFoundError(gai_strerror(error));
  std::vector<SocketAddress> addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    SocketAddress& address = addresses.emplace_back();
    address.size = one->ai_addrlen;
    memcpy(&address.bytes, one->ai_addr, address.size);
  }
  freeaddrinfo(found);
  return addresses;
}

}  // namespace

HostResolver* HostResolver::OfSystem() {
  static auto* const resolver =
      new HostResolver([](const api::HostPort& name) { return GetAddressInfo(name, 0); });
  return resolver;
}

bool HostResolver::HasCome(const std::shared_future<Answer>& answer) {
  return answer.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

std::shared_future<HostResolver::Answer> HostResolver::Ask(const api::HostPort& where) {
  if (Result numeric = GetAddressInfo(where, AI_NUMERICHOST); numeric.ok()) {
    std::promise<Answer> known;
    known.set_value({std::move(numeric), Now()});
    return known.get_future();
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  std::erase_if(lookups_, [](const auto& entry) {
    return HasCome(entry.second) && Now() >= entry.second.get().fresh_until;
  });
  std::shared_future<Answer>& lookup = lookups_[api::JoinHostPort(where.host, where.port)];
  if (lookup.valid()) return lookup;
  lookup = std::async(std::launch::async, [this, where] {
    pthread_setname_np(pthread_self(), "name-lookup");
    const consensus::Instant began = Now();
    Result result = resolve_(where);
    const consensus::Instant fresh_until = result.ok() ? Now() + 2 * (Now() - began) : began;
    return Answer{std::move(result), fresh_until};
  });
  return lookup;
}

}  // namespace rasputin::server
