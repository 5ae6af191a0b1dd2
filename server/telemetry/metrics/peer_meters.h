// Measures, for each other store, the round trips of store leases and the messages that found no
// connection.
//
// Leases are renewed all the time, so they show the state of a link without any load. The class is
// thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_PEER_METERS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_PEER_METERS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>

#include "consensus/core/types.h"
#include "server/telemetry/metrics/bucket_histogram.h"

namespace rasputin::server {

class PeerMeters {
 public:
  struct Peer {
    BucketHistogram round_trips{kEtcdRoundTripBoundsUs};
    std::atomic<uint64_t> send_failures{0};
  };

  // The result lives as long as this object.
  Peer& Of(consensus::StoreId store) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return peers_[store];
  }

 private:
  std::mutex mutex_;
  std::map<consensus::StoreId, Peer> peers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_PEER_METERS_H_
