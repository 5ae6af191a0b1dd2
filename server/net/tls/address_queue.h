// Decides in which order those go on who wait from several addresses.
//
// Two rules take turns. One takes the newest of all, so what a flood has left delays no new client.
// The other goes round the addresses and takes the oldest of each, so no address starves another.
// The class is pure, and not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_ADDRESS_QUEUE_H_
#define RASPUTIN_SERVER_NET_TLS_ADDRESS_QUEUE_H_

#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <string>

namespace rasputin::server {

class AddressQueue {
 public:
  // A newer one has a higher id. Of an IPv6 `address`, only the first 64 bits count.
  void Add(uint64_t id, const std::string& address);
  // Does nothing if `id` is not waiting.
  void Remove(uint64_t id);
  // Removes and returns the next one. The queue must not be empty.
  uint64_t Take();
  bool empty() const { return waiting_.empty(); }

 private:
  struct Network {
    std::string name;
    std::set<uint64_t> ids;
  };
  using Round = std::list<Network>;

  bool took_newest_ = false;
  Round round_;  // The first network has the next turn.
  std::map<std::string, Round::iterator> networks_;
  std::map<uint64_t, Round::iterator> waiting_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_ADDRESS_QUEUE_H_
