// See name_lookup.h.

#include "client/internal/name_lookup.h"

#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>

#include <chrono>
#include <list>
#include <mutex>
#include <utility>

namespace rasputin::client {

std::set<std::string> IpsOfHost(const std::string& host) {
  pthread_setname_np(pthread_self(), "name-lookup");
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &wanted, &found) != 0) return {};
  std::set<std::string> ips;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    char ip[NI_MAXHOST];
    if (getnameinfo(one->ai_addr, one->ai_addrlen, ip, sizeof(ip), nullptr, 0, NI_NUMERICHOST) == 0)
      ips.insert(ip);
  }
  freeaddrinfo(found);
  return ips;
}

bool HasEnded(const NameLookup& lookup) {
  return lookup.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

void AbandonLookup(NameLookup lookup) {
  if (!lookup.valid() || HasEnded(lookup)) return;
  static auto* const mutex = new std::mutex();
  static auto* const abandoned = new std::list<NameLookup>();
  const std::lock_guard<std::mutex> lock(*mutex);
  abandoned->remove_if(HasEnded);
  abandoned->push_back(std::move(lookup));
}

}  // namespace rasputin::client
