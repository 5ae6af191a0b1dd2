// See proxy_check.h.

#include "client/internal/proxy_check.h"

#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "client/endpoint_text.h"
#include "client/internal/quiet_thread.h"

namespace rasputin::client {

namespace {

// A lookup may have failed, or a name may have got another address.
constexpr auto kCompareAgainAfter = std::chrono::seconds(30);

std::vector<std::string> SharedIps(const std::string& node, const std::vector<std::string>& hosts) {
  const std::set<std::string> own = IpsOfHost(node);
  std::vector<std::string> shared;
  for (const std::string& host : hosts) {
    for (const std::string& ip : IpsOfHost(host)) {
      if (own.count(ip) != 0) shared.push_back(ip);
    }
  }
  return shared;
}

}  // namespace

ProxyCheck::ProxyCheck(const std::vector<std::string>& endpoints) {
  for (const std::string& typed : endpoints) {
    const std::optional<api::HostPort> where =
        api::SplitHostPort(ParseEndpoint(typed).value_or(typed));
    if (where.has_value()) endpoints_.push_back(*where);
  }
}

ProxyCheck::~ProxyCheck() {
  for (auto& [address, lookup] : lookups_) AbandonLookup(std::move(lookup));
}

void ProxyCheck::Compare(const std::string& address, Clock::time_point now) {
  const std::optional<api::HostPort> node = api::SplitHostPort(address);
  if (FoundNode() || !node.has_value()) return;
  std::vector<std::string> hosts;
  for (const api::HostPort& endpoint : endpoints_) {
    if (endpoint.port != node->port) continue;
    found_ |= endpoint.host == node->host;
    hosts.push_back(endpoint.host);
  }
  if (found_ || hosts.empty() || lookups_.count(address) != 0 || now < lookup_due_[address]) return;
  lookup_due_[address] = now + kCompareAgainAfter;
  const BlockedSignals blocked;
  lookups_[address] = std::async(std::launch::async, SharedIps, node->host, std::move(hosts));
}

bool ProxyCheck::FoundNode() {
  for (auto it = lookups_.begin(); it != lookups_.end();) {
    const bool ended = HasEnded(it->second);
    if (ended && !it->second.get().empty()) found_ = true;
    it = ended ? lookups_.erase(it) : std::next(it);
  }
  return found_;
}

}  // namespace rasputin::client
