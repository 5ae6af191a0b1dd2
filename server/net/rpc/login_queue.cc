// See login_queue.h.

#include "server/net/rpc/login_queue.h"

#include <glog/logging.h>

#include <utility>

namespace rasputin::server {

uint64_t LoginQueue::Wait(const std::string& address, std::function<void()> begin) {
  CHECK(!HasRoom());
  order_.Add(++last_ticket_, address);
  waiting_.emplace(last_ticket_, std::move(begin));
  return last_ticket_;
}

void LoginQueue::Forget(uint64_t ticket) {
  order_.Remove(ticket);
  waiting_.erase(ticket);
}

void LoginQueue::Leave(size_t cost) {
  CHECK_GE(cost_, cost);
  cost_ -= cost;
  while (HasRoom() && !order_.empty()) waiting_.extract(order_.Take()).mapped()();
}

}  // namespace rasputin::server
