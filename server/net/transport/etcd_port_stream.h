// What a stream at the port of a keyspace, an *etcd port*, needs besides the state of every stream.
//
// InputPacer and EtcdPortAccount work on this record. It belongs to the socket side of its queue.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_STREAM_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_STREAM_H_

#include <cstdint>
#include <memory>

#include "server/net/transport/byte_queue.h"
#include "server/net/transport/connection.h"

namespace rasputin::server {

struct EtcdPortStream : StreamState {
  using StreamState::StreamState;

  bool WaitsForRoom() const { return room != nullptr && !room->granted(); }

  std::unique_ptr<ByteQueue::Claim> room;       // It is for the next request, and may still wait.
  std::unique_ptr<ByteQueue::Claim> call_room;  // It is for the request that is being executed.
  // These four tell how far each direction had come at a review, and how many have followed.
  uint64_t input_mark = 0;
  uint64_t output_mark = 0;
  uint32_t input_reviews = 0;
  uint32_t output_reviews = 0;
  bool endless = false;  // The call lasts as long as its client likes.
  bool parked = false;   // See InputPacer::ParkStream.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_STREAM_H_
