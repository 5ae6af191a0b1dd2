// Decides when the waiting handshakes of one port begin, and in which order.
//
// Two rules take turns. One takes the newest of all, so what a flood has left delays no new client.
// The other goes round the addresses and takes the oldest of each, so no address starves another.
// The class is pure, and not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_HANDSHAKE_LINE_H_
#define RASPUTIN_SERVER_NET_TLS_HANDSHAKE_LINE_H_

#include <chrono>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "consensus/core/types.h"

namespace rasputin::server {

class HandshakeLine {
 public:
  // After a pause, the handshakes of this much time may begin at once.
  static constexpr consensus::Duration kBurst = std::chrono::milliseconds(100);

  explicit HandshakeLine(int per_second)
      : interval_(consensus::Duration(std::chrono::seconds(1)) / per_second) {}

  // A newer connection has a higher id. Of an IPv6 `address`, only the first 64 bits count.
  void Add(uint64_t id, const std::string& address);
  // Does nothing if `id` is not waiting.
  void Remove(uint64_t id);
  // Removes and returns the handshake that may begin now, if there is one.
  std::optional<uint64_t> Take(consensus::Instant now);
  // Returns when Take has a result, or Instant::max() if nobody waits.
  consensus::Instant due() const { return waiting_.empty() ? consensus::Instant::max() : next_at_; }

 private:
  struct Network {
    std::string name;
    std::set<uint64_t> ids;
  };
  using Round = std::list<Network>;

  const consensus::Duration interval_;
  consensus::Instant next_at_ = consensus::Instant::min();
  bool took_newest_ = false;
  Round round_;  // The first network has the next turn.
  std::map<std::string, Round::iterator> networks_;
  std::map<uint64_t, Round::iterator> waiting_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_HANDSHAKE_LINE_H_
