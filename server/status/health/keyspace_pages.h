// Serves the metrics of each keyspace under etcd's names, at its own port and at the HTTP port.
//
// If the event loop is busy, a page shows the previous figures instead of waiting. If a sibling has
// the node's replica, that one writes its part of the page. The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_PAGES_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_PAGES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/console/http/http_server.h"
#include "server/front/ports/keyspace_port.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_listener.h"
#include "server/os/background/slow_work.h"
#include "server/status/health/keyspace_sample.h"
#include "server/telemetry/metrics/keyspace_meter.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class KeyspacePages {
 public:
  // Construct it when the process starts. The runtime must outlive it, and it must outlive the use
  // of its meters. Without `shows_names`, the HTTP port finds a keyspace only by its slot. For
  // `version` and `commit`, see AddProcessMetrics.
  KeyspacePages(StoreRuntime* runtime, bool shows_names, absl::string_view version,
                absl::string_view commit, PeerCaller call_peer);

  // See FrontOptions::on_keyspaces.
  void OnKeyspaces(std::vector<KeyspaceSlot> slots);
  // See PortOptions::meter_of.
  std::shared_ptr<KeyspaceMeter> MeterOf(uint64_t keyspace);
  // Answers /metrics/etcd/NAME and /metrics/etcd?slot=N. Returns false for any other path.
  bool Handle(const api::HttpRequest& request, const api::HttpReply& reply);
  // Answers a sibling that asks for the metrics of this store's replica.
  InboundCallMethod PeerMethod();

 private:
  struct Entry {
    std::shared_ptr<KeyspaceMeter> meter;
    std::shared_ptr<const KeyspaceSample> sample;  // It is the last one, or null.
  };

  // Returns 0 if the request names no keyspace of this node.
  uint64_t FindKeyspace(const api::HttpRequest& request);
  void Scrape(uint64_t keyspace, const KeyspaceMeter::TakePage& take);
  // Returns false if too much work waits.
  bool Enqueue(std::function<void()> work);
  // Returns null if the event loop has never been free.
  std::shared_ptr<const KeyspaceSample> TakeSample(uint64_t keyspace);
  std::string Render(uint64_t keyspace);
  std::string RenderReplica(uint64_t keyspace, const KeyspaceSample& sample) const;

  StoreRuntime* const runtime_;
  const bool shows_names_;
  const PeerCaller call_peer_;
  MetricsRegistry process_;
  std::mutex mutex_;  // Guards the rest.
  std::vector<KeyspaceSlot> slots_;
  std::map<uint64_t, Entry> entries_;
  std::optional<SlowWork> thread_;  // It makes the pages, and begins with the first one.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_PAGES_H_
