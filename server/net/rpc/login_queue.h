// Bounds the calls that the event loop has from callers whom nobody knows yet.
//
// Further calls wait at the port, where they count as the memory of their unauthenticated
// connections. Addresses take turns, so a flood keeps nobody out. The class is pure, and not
// thread-safe.

#ifndef RASPUTIN_SERVER_NET_RPC_LOGIN_QUEUE_H_
#define RASPUTIN_SERVER_NET_RPC_LOGIN_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "server/net/tls/address_queue.h"

namespace rasputin::server {

class LoginQueue {
 public:
  // A call may begin while those under way cost less than `cost_max`.
  explicit LoginQueue(size_t cost_max) : cost_max_(cost_max) {}

  bool HasRoom() const { return cost_ < cost_max_; }
  // Must follow HasRoom() == false, and returns a ticket that is not 0. A later Leave calls `begin`
  // once, at a time when there is room. It need not call Enter.
  uint64_t Wait(const std::string& address, std::function<void()> begin);
  // Does nothing if the ticket is not waiting.
  void Forget(uint64_t ticket);

  void Enter(size_t cost) { cost_ += cost; }
  void Leave(size_t cost);

 private:
  const size_t cost_max_;
  size_t cost_ = 0;
  uint64_t last_ticket_ = 0;
  AddressQueue order_;
  std::map<uint64_t, std::function<void()>> waiting_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_LOGIN_QUEUE_H_
