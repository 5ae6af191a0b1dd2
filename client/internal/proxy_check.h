// Finds out whether an endpoint is a node's own address, and so not that of a proxy [L-17].
//
// Two addresses are the same if their ports are equal, and their hosts are equal or share an IP
// address. No method waits. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_PROXY_CHECK_H_
#define RASPUTIN_CLIENT_INTERNAL_PROXY_CHECK_H_

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "api/route/host_port.h"
#include "client/internal/name_lookup.h"

namespace rasputin::client {

class ProxyCheck {
 public:
  using Clock = std::chrono::steady_clock;

  explicit ProxyCheck(const std::vector<std::string>& endpoints);
  ~ProxyCheck();

  // Compares the endpoints with the address of a node.
  void Compare(const std::string& address, Clock::time_point now);
  // Returns whether a comparison has found an endpoint.
  bool FoundNode();

 private:
  std::vector<api::HostPort> endpoints_;
  std::map<std::string, Clock::time_point> lookup_due_;  // The key is the address of a node.
  std::map<std::string, NameLookup> lookups_;  // Each gives the IP addresses that are shared.
  bool found_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_PROXY_CHECK_H_
