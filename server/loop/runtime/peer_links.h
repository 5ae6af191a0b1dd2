// Opens and closes the two streams that go to each other store: the event loop's for replication,
// and the lease thread's for leases.
//
// server/node/membership/store_list.h decides which stores and addresses these are. The class is
// not thread-safe. MakeInitial is called before the store is attached to the event loop, and the
// other methods are called inside the event loop.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_PEER_LINKS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_PEER_LINKS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/wire/frame.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/loop/turn/event_loop.h"
#include "server/loop/turn/lease_rules.h"
#include "server/loop/turn/lease_thread.h"
#include "server/loop/turn/replicate_link.h"
#include "server/net/peer/store_hosts.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class EventQueue;
class Handshaker;

class PeerLinks {
 public:
  // These are the arguments of EventLoop::Attach and LeaseThread::Attach.
  struct Initial {
    std::map<StoreId, std::unique_ptr<ReplicateLink>> links;
    std::vector<LeaseThread::Peer> lease_peers;
  };

  // The objects that are passed by pointer must outlive this one.
  PeerLinks(std::string own_address, const LeaseRules& rules, MetricsRegistry* registry,
            EventLoop* loop, LeaseThread* lease_thread, Handshaker* handshaker = nullptr,
            size_t queued_bytes_max = ReplicateLink::kQueuedBytesMax);

  // Makes the links from the store of `manifest` to `addresses`, which are keyed by store id. These
  // and all later links use `queue`, which must be the first executor's.
  Initial MakeInitial(const storage::v1::StoreManifest& manifest,
                      const std::map<uint64_t, std::string>& addresses, EventQueue* queue);
  // Opens both streams to a store, replacing any earlier ones.
  void Connect(StoreId store, const std::string& address);
  void Disconnect(StoreId store);
  // Knows the addresses of all links. Any thread may use it.
  StoreHosts* hosts() { return &hosts_; }

 private:
  consensus::wire::Hello HelloTo(StoreId store) const;
  std::unique_ptr<ReplicateLink> MakeLink(StoreId store, const std::string& address);

  const std::string own_address_;
  MetricsRegistry* const registry_;
  EventLoop* const loop_;
  LeaseThread* const lease_thread_;
  Handshaker* const handshaker_;  // It is null without TLS.
  const size_t queued_bytes_max_;
  StoreHosts hosts_;
  consensus::wire::Hello hello_;  // It holds what the greetings to all stores have in common.
  EventQueue* queue_ = nullptr;
  std::optional<ReplicateLink::Dropped> dropped_;  // The first link registers these counters.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_PEER_LINKS_H_
