// See new_connection_queue.h.

#include "server/net/rpc/new_connection_queue.h"

#include <algorithm>
#include <chrono>

#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr int kEnteringAtOnceMax = 32;
constexpr consensus::Duration kQueuePollInterval = std::chrono::milliseconds(2);
constexpr consensus::Duration kMakeRoomInterval = std::chrono::milliseconds(100);

// Nothing is read from a waiting socket, so its cipher has no buffers for records.
size_t BytesWhileWaiting(const Socket& socket) {
  return socket.remote().encrypted ? 24 << 10 : 1 << 10;
}

}  // namespace

void NewConnectionQueue::Add(Socket socket) {
  const consensus::Instant now = Now();
  bytes_ += BytesWhileWaiting(socket);
  waiting_.push_back({std::move(socket), now});
  OnTimer(now);
}

void NewConnectionQueue::OnTimer(consensus::Instant now) {
  for (int n = 0; n < kEnteringAtOnceMax && !waiting_.empty() && MayFirstEnter(now); ++n) {
    Socket socket = std::move(waiting_.front().socket);
    waiting_.pop_front();
    bytes_ -= BytesWhileWaiting(socket);
    hooks_.enter(std::move(socket));
  }
  if (!waiting_.empty()) WakeAt(now + kQueuePollInterval);
}

bool NewConnectionQueue::MayFirstEnter(consensus::Instant now) {
  if (now - waiting_.front().since >= wait_max_) return true;
  if (!hooks_.has_room() && now >= makes_room_at_) {
    makes_room_at_ = now + kMakeRoomInterval;
    hooks_.make_room();
  }
  if (hooks_.has_room()) {
    stuck_since_ = consensus::Instant::max();
    return true;
  }
  stuck_since_ = std::min(stuck_since_, now);
  return bytes_ > bytes_max_ || now - stuck_since_ >= wait_max_ / 3;
}

}  // namespace rasputin::server
