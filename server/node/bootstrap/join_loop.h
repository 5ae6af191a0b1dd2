// Tries once a second to join the cluster of the seeds, until the node's store is open. Meanwhile
// it tells clients, the pages and the log what the node waits for.
//
// ClusterJoin makes the single attempts. A node with a damaged store uses server/node/repair
// instead. The attempts run one after another on the scheduler. Any thread may call waiting_text().

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_JOIN_LOOP_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_JOIN_LOOP_H_

#include <chrono>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/net/peer/peer_caller.h"
#include "server/node/bootstrap/cluster_init.h"
#include "server/node/bootstrap/cluster_join.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class JoinLoop {
 public:
  struct Ports {
    PeerCaller call_peer;
    // These pass a message on to clients. See CallDispatch::SetAwaited and SetLost.
    std::function<void(const std::string& text, bool soon)> set_awaited;
    std::function<void(const std::string& text)> set_lost;
    // Ends the process because the store that joined is damaged.
    std::function<void(const absl::Status&)> fatal;
  };

  // The objects that are passed by pointer must outlive this one.
  JoinLoop(NodeInfo node, LocalStore* store, ClusterInit* init, WorkScheduler* scheduler,
           Ports ports);

  // Reports that the node has no store, before the first attempt. `soon` means that it expects to
  // get one without an operator.
  void ReportNoStore(bool soon) { ReportWaiting("", soon); }
  // Schedules the first attempt. Call it at most once.
  void Start(std::chrono::milliseconds wait) { Schedule(wait); }
  // Returns the latest report, or an empty string if there was none.
  std::string waiting_text() const;

 private:
  void Schedule(std::chrono::milliseconds wait);
  void Attempt();
  void ReportWaiting(const std::string& why, bool soon);

  const NodeInfo node_;
  LocalStore* const store_;
  ClusterInit* const init_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  ClusterJoin join_;
  std::vector<std::string> silent_seeds_;
  std::string logged_text_;

  mutable std::mutex text_mutex_;
  std::string waiting_text_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_JOIN_LOOP_H_
