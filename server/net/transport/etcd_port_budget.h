// Divides the memory of the client port among the connections at the ports of keyspaces.
//
// etcd's clients do not repeat a call that was refused for load, so there a burst must wait.
// server/README.md gives the rules. The class is thread-safe, and must outlive the connections.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_BUDGET_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_BUDGET_H_

#include <atomic>
#include <cstddef>

#include "consensus/core/types.h"
#include "server/net/transport/byte_queue.h"

namespace rasputin::server {

// A request up to this size needs no room. It counts as a part of its stream.
inline constexpr size_t kFreeRequestBytes = 2 << 10;

struct EtcdPortBudget {
  // Larger requests have a queue of their own, so that a burst of them delays no usual one.
  static constexpr size_t kUsualRequestBytes = 64 << 10;

  explicit EtcdPortBudget(size_t memory_bytes)
      : streams_max(memory_bytes / 512),
        unsent_bytes_max(memory_bytes / 8),
        usual_requests(memory_bytes / 8),
        large_requests(memory_bytes / 4),
        requests_of_unauthenticated(memory_bytes / 8),
        whole_responses(memory_bytes / 2) {}

  // Returns whether much waits for clients to read it.
  bool IsCrowded() const { return unsent_bytes.load(std::memory_order_relaxed) > unsent_bytes_max; }

  const size_t streams_max;
  const size_t unsent_bytes_max;
  ByteQueue usual_requests;
  ByteQueue large_requests;
  ByteQueue requests_of_unauthenticated;
  ByteQueue whole_responses;  // See ResponseEncoder::wants_whole_messages.
  // Each connection adds its changes to these two when it has written.
  std::atomic<size_t> streams{0};
  std::atomic<size_t> unsent_bytes{0};
  // A call was last ended at this time because its client had stopped reading.
  std::atomic<consensus::Instant> last_eviction{consensus::Instant::min()};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_BUDGET_H_
