// Lets new connections wait while the memory for unauthenticated connections is taken.
//
// In a burst of sound clients, each unauthenticated connection soon makes its first call and so
// frees its room. The queue then keeps moving, and nobody is ended. In a flood it stands still. New
// connections then enter at once and displace the oldest unauthenticated connections, so that a
// flood keeps no client out.
//
// The object belongs to the socket side of its event queue.

#ifndef RASPUTIN_SERVER_NET_RPC_NEW_CONNECTION_QUEUE_H_
#define RASPUTIN_SERVER_NET_RPC_NEW_CONNECTION_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "consensus/core/types.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

class NewConnectionQueue final : public Watcher {
 public:
  struct Hooks {
    std::function<bool()> has_room;
    // Ends the unauthenticated connections that are too old or too large to be about to call. It
    // may take a while.
    std::function<void()> make_room;
    std::function<void(Socket)> enter;
  };

  // Nobody waits for longer than `wait_max`, nor at all once the queue has stood still for a third
  // of that. The waiting sockets hold about `bytes_max` at most.
  NewConnectionQueue(consensus::Duration wait_max, size_t bytes_max, Hooks hooks)
      : Watcher(/*urgent=*/false),
        wait_max_(wait_max),
        bytes_max_(bytes_max),
        hooks_(std::move(hooks)) {}

  void Add(Socket socket);

 private:
  struct Newcomer {
    Socket socket;
    consensus::Instant since;
  };

  void OnAdded() override {}
  void OnReady(uint32_t) override {}
  void OnTimer(consensus::Instant now) override;
  bool MayFirstEnter(consensus::Instant now);

  const consensus::Duration wait_max_;
  const size_t bytes_max_;
  const Hooks hooks_;
  std::deque<Newcomer> waiting_;
  size_t bytes_ = 0;
  consensus::Instant stuck_since_ = consensus::Instant::max();
  consensus::Instant makes_room_at_ = consensus::Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_NEW_CONNECTION_QUEUE_H_
