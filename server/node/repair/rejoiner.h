// Makes a node whose store is damaged join its cluster again as a new store [H-18].
//
// The order of the steps makes this safe. First the store is marked, and stays closed. Then another
// node confirms that its data lives elsewhere. Then the file REPLACES names it, and the
// cluster gives a new id. Only then is the old store set aside, durably, before the new one sends
// anything. Until that, an operator can undo every step. ReplacementLoop later replaces the old
// store's replicas.
//
// The starting thread calls Start, and the attempts then run one after another on the scheduler.
// Any thread may call damage_text().

#ifndef RASPUTIN_SERVER_NODE_REPAIR_REJOINER_H_
#define RASPUTIN_SERVER_NODE_REPAIR_REJOINER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/node/bootstrap/cluster_join.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/repair/second_opinion.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/work_scheduler.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class Rejoiner {
 public:
  struct Ports {
    PeerCaller call_peer;
    // Passes damage_text() on to clients whenever it changes.
    std::function<void(const std::string& text)> set_lost;
    // Has the new store opened after `wait`, because the first attempt to open it failed.
    std::function<void(std::chrono::milliseconds wait)> retry_open;
  };

  // Unless it is `enabled`, the object only marks and reports the damage. The store and the
  // scheduler must outlive it.
  Rejoiner(NodeInfo node, bool enabled, LocalStore* store, WorkScheduler* scheduler, Ports ports);

  void AddMetrics(MetricsRegistry* registry) const;
  // Marks the store and begins to ask for a new id. `damage` describes the damage, and is empty if
  // the store has been set aside already. `manifest` is the damaged store's, if it can be read.
  // Fails if the marker cannot be written. Call it at most once.
  absl::Status Start(const std::string& damage,
                     const std::optional<storage::v1::StoreManifest>& manifest);
  // Tells the user what is damaged and what the node waits for. It is empty if nothing is damaged.
  std::string damage_text() const;

 private:
  // Finds the ids of the damaged store and the nodes to ask, in whatever can still be read.
  void IdentifyStore(const std::optional<storage::v1::StoreManifest>& manifest);
  // Returns why rejoining needs an operator, or an empty string.
  std::string Obstacle() const;
  void Schedule(std::chrono::milliseconds wait);
  void Attempt();
  // Returns what the node waits for.
  std::string TryToJoin();
  // Durably records the store to be replaced and the token with which its successor joins.
  absl::StatusOr<Replacement> RecordReplacement() const;
  absl::Status PrepareJoin();
  void Report(const std::string& state);
  void ClearReport();

  const NodeInfo node_;
  const bool enabled_;
  LocalStore* const store_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  const SecondOpinion others_{node_, store_, ports_.call_peer};

  std::string damage_;
  uint64_t cluster_id_ = 0;  // It is 0 if it is unknown.
  uint64_t store_id_ = 0;    // It is 0 if it is unknown.
  std::vector<std::string> contacts_;
  std::unique_ptr<ClusterJoin> join_;

  mutable std::mutex text_mutex_;
  std::string damage_text_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_REJOINER_H_
