// Implements address_queue.h.

#include "server/net/tls/address_queue.h"

#include <arpa/inet.h>

namespace rasputin::server {
namespace {

std::string NetworkOf(const std::string& address) {
  char bytes[sizeof(in6_addr)];
  const std::string without_zone = address.substr(0, address.find('%'));
  return inet_pton(AF_INET6, without_zone.c_str(), bytes) == 1 ? std::string(bytes, 8) : address;
}

}  // namespace

void AddressQueue::Add(uint64_t id, const std::string& address) {
  const auto [network, is_new] = networks_.try_emplace(NetworkOf(address));
  if (is_new) network->second = round_.insert(round_.end(), Network{network->first, {}});
  network->second->ids.insert(id);
  waiting_.emplace(id, network->second);
}

void AddressQueue::Remove(uint64_t id) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;
  const Round::iterator network = found->second;
  waiting_.erase(found);
  network->ids.erase(id);
  if (!network->ids.empty()) return;
  networks_.erase(network->name);
  round_.erase(network);
}

uint64_t AddressQueue::Take() {
  took_newest_ = !took_newest_;
  const uint64_t id = took_newest_ ? waiting_.rbegin()->first : *round_.front().ids.begin();
  if (!took_newest_) round_.splice(round_.end(), round_, round_.begin());
  Remove(id);
  return id;
}

}  // namespace rasputin::server
