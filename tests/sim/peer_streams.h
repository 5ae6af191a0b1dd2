// The streams between stores whose links have a bandwidth.
//
// Messages, forwarded requests and replies wait in the server's own send queue, and cross the
// network as encoded frames [H-28]. A stream that loses a frame drops all that waits, and a new one
// begins. Nobody is told of that. The class is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_PEER_STREAMS_H_
#define RASPUTIN_TESTS_SIM_PEER_STREAMS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/cord.h"
#include "consensus/wire/piece_joiner.h"
#include "consensus/wire/send_queue.h"
#include "tests/sim/network.h"
#include "tests/sim/node.h"
#include "tests/sim/scheduler.h"

namespace rasputin::sim {

class PeerStreams {
 public:
  // The pointers must outlive the object.
  PeerStreams(Scheduler* scheduler, Network* network, std::function<Node&(int)> node)
      : scheduler_(scheduler), network_(network), node_(std::move(node)) {}

  // Returns the queue of a link. What is added to it in this event will leave.
  consensus::wire::SendQueue& Queue(int from, int to);
  // The process at `from` has ended, or its connection has.
  void Break(int from, int to);

 private:
  struct Stream {
    consensus::wire::SendQueue queue{64 << 20};
    std::shared_ptr<consensus::wire::PieceJoiner> joiner =
        std::make_shared<consensus::wire::PieceJoiner>();
    bool is_sending = false;
  };

  void SendFrame(int from, int to);
  void Receive(int from, int to, const absl::Cord& bytes, consensus::wire::PieceJoiner* joiner);

  Scheduler* const scheduler_;
  Network* const network_;
  const std::function<Node&(int)> node_;
  std::map<std::pair<int, int>, Stream> streams_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_PEER_STREAMS_H_
