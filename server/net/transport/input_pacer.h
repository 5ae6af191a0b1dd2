// Makes the large requests of one connection at an etcd port wait for room in its budget.
//
// A stream's window opens only when it has room, so a request that waits takes little memory. A
// request that stops arriving loses its room to others. The class decides, and the connection sends
// the frames. It belongs to the socket side of the connection's queue.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_INPUT_PACER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_INPUT_PACER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "consensus/core/types.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/etcd_port_stream.h"

namespace rasputin::server {

class InputPacer {
 public:
  // What a review finds at a stream that has asked for room.
  enum class Finding : uint8_t {
    kNothing,
    kWaits,          // It has no room yet.
    kWaitsLong,      // The same is true, and operators should be told. This is found once.
    kArrives,        // Its request has made progress.
    kStopped,        // It must lose its room to others.
    kClientStopped,  // The same is true, and the connection has been parked just now.
  };

  // `etcd_port` must outlive the pacer, and `fd` is the connection's socket. Without an etcd port,
  // nothing may ask for room.
  InputPacer(EtcdPortBudget* etcd_port, int fd) : etcd_port_(etcd_port), fd_(fd) {}

  // Returns whether the stream's next request of `bytes` needs room.
  static bool NeedsRoom(const EtcdPortStream& stream, size_t bytes) {
    // An endless stream takes its next message when it likes, so that must not keep others waiting.
    return bytes > kFreeRequestBytes && !(stream.endless && stream.reader.HasMessage());
  }
  // Sets the stream's `room`. For `on_granted`, see ByteQueue::Ask.
  void AskForRoom(EtcdPortStream* stream, size_t bytes, bool is_unauthenticated,
                  std::function<void()> on_granted);
  // Lets the stream's room, if it has any, cover at most `bytes` of its input. The stream must not
  // wait for room. Returns true if its `covered_bytes` have changed.
  static bool Cover(EtcdPortStream* stream, size_t bytes);
  // The stream asks again when more arrives. Until then, its bytes count against the port.
  static void TakeRoomFrom(EtcdPortStream* stream);
  // It is called once a second for each stream that has asked for room. `heard_at` is when the
  // connection last read any byte.
  Finding Review(EtcdPortStream* stream, consensus::Instant now, consensus::Instant heard_at);

  // Takes an incomplete request of a silent client out of its queue. Each such request would
  // otherwise get room, one after the other, and leave it unused for seconds.
  static void ParkStream(EtcdPortStream* stream);
  // Returns true, once, if the client of a parked connection has been heard again.
  bool Unpark(consensus::Instant heard_at) {
    if (heard_at <= parked_at_) return false;
    parked_at_ = consensus::Instant::max();
    return true;
  }

  // With narrow windows, new streams send hardly more than the size of their request. This keeps
  // them narrow for some reviews, and returns true if they were wide.
  bool NarrowWindows();
  bool has_narrow_windows() const { return narrow_reviews_ > 0; }
  // Counts a review of narrow windows, and returns true if they become wide.
  bool ReviewNarrowWindows();

 private:
  EtcdPortBudget* const etcd_port_;
  const int fd_;
  int narrow_reviews_ = 0;  // The windows stay narrow for this many more reviews.
  std::array<uint64_t, 3> queue_positions_{};  // See ByteQueue::Ask.
  consensus::Instant parked_at_ = consensus::Instant::max();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_INPUT_PACER_H_
