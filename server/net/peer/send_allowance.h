// Says how many bytes a stream gives to its socket before it waits for the socket to take them.
//
// What the socket holds can no longer be overtaken. So the allowance follows the link's speed, and
// keeps that wait at some tens of milliseconds [H-28]. It shrinks only if the socket was full, so a
// busy processor does not pass for a slow link. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_PEER_SEND_ALLOWANCE_H_
#define RASPUTIN_SERVER_NET_PEER_SEND_ALLOWANCE_H_

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "consensus/core/types.h"

namespace rasputin::server {

class SendAllowance {
 public:
  static constexpr size_t kBytesMin = 16 << 10;
  static constexpr size_t kBytesMax = 4 << 20;

  size_t bytes() const { return bytes_; }

  // Counts a frame. Returns true if the stream must now wait.
  bool Spend(size_t frame_bytes) {
    was_needed_ = frame_bytes >= bytes_ / 2;
    spent_ += frame_bytes;
    return spent_ >= bytes_;
  }
  // Ends the wait. The socket has been full for `blocked`.
  void Renew(consensus::Instant now, consensus::Duration blocked) {
    // A trickle that never fills the socket says nothing about the link.
    const bool was_used = was_needed_ || now < renewed_at_ + kSlow;
    if (blocked > kSlow) {
      bytes_ = std::max(bytes_ / static_cast<size_t>(blocked / kSlow + 1), kBytesMin);
    } else if (blocked < kQuick && was_used) {
      bytes_ = std::min(2 * bytes_, kBytesMax);
    }
    spent_ = 0;
    renewed_at_ = now;
  }

 private:
  static constexpr consensus::Duration kQuick = std::chrono::milliseconds(10);
  static constexpr consensus::Duration kSlow = std::chrono::milliseconds(50);

  size_t bytes_ = 64 << 10;
  size_t spent_ = 0;
  bool was_needed_ = false;
  consensus::Instant renewed_at_{};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_SEND_ALLOWANCE_H_
