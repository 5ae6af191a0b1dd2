// Implements handshake_queue.h.

#include "server/net/tls/handshake_queue.h"

#include <algorithm>

namespace rasputin::server {

std::optional<uint64_t> HandshakeQueue::Take(consensus::Instant now) {
  if (now < due()) return std::nullopt;
  next_at_ = std::max(next_at_, now - burst_ + interval_) + interval_;
  return order_.Take();
}

}  // namespace rasputin::server
