// Decides when the waiting handshakes of one port begin.
//
// They begin at a fixed rate, in the order of AddressQueue. The class is pure, and not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_HANDSHAKE_QUEUE_H_
#define RASPUTIN_SERVER_NET_TLS_HANDSHAKE_QUEUE_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "consensus/core/types.h"
#include "server/net/tls/address_queue.h"

namespace rasputin::server {

class HandshakeQueue {
 public:
  static constexpr consensus::Duration kShortBurst = std::chrono::milliseconds(100);

  // After a pause, the handshakes of the time `burst` may begin at once.
  explicit HandshakeQueue(int per_second, consensus::Duration burst = kShortBurst)
      : interval_(consensus::Duration(std::chrono::seconds(1)) / per_second), burst_(burst) {}

  // See AddressQueue.
  void Add(uint64_t id, const std::string& address) { order_.Add(id, address); }
  void Remove(uint64_t id) { order_.Remove(id); }
  // Removes and returns the handshake that may begin now, if there is one.
  std::optional<uint64_t> Take(consensus::Instant now);
  // Leaves no more than a short burst of what a pause has saved up.
  void EndBurst(consensus::Instant now) { next_at_ = std::max(next_at_, now - kShortBurst); }
  // Returns when Take has a result, or Instant::max() if nobody waits.
  consensus::Instant due() const { return order_.empty() ? consensus::Instant::max() : next_at_; }

 private:
  const consensus::Duration interval_;
  const consensus::Duration burst_;
  consensus::Instant next_at_ = consensus::Instant::min();
  AddressQueue order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_HANDSHAKE_QUEUE_H_
