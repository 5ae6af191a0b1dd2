// Notices when the local store is retired, which means that the list of stores no longer has it.
//
// A store that was retired while it was down is let in by nobody, so it cannot read the list. The
// same holds if all other nodes have moved. When no list has arrived for a while, this class
// therefore probes other nodes, reports where it finds them, and asks one of them for the list.
//
// The polling runs on the scheduler. OnStoreList is called inside the event loop, and any thread
// may call RetiredText.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_MEMBERSHIP_WATCH_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_MEMBERSHIP_WATCH_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/range.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/probe_all.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class MembershipWatch {
 public:
  struct Ports {
    PeerCaller call_peer;
    std::function<consensus::Instant()> now;
    // Runs a function inside the event loop and waits for it.
    std::function<void(const std::function<void()>&)> run_in_loop;
    // Reports, inside the event loop, the address at which a listed store has answered.
    std::function<void(consensus::StoreId, const std::string& address)> found;
    // Reports, inside the event loop, that RetiredText() has changed.
    std::function<void(const std::string& text)> retired_changed;
  };

  // The store and the scheduler must outlive this object.
  MembershipWatch(NodeInfo node, const LocalStore* store, WorkScheduler* scheduler, Ports ports);

  // Starts polling. Call it once, when the store is open.
  void Start();
  // Applies a list that this node has read from the meta range.
  void OnStoreList(const std::vector<type::v1::StoreDescriptor>& stores);
  // Returns advice for the user if the store is retired, and an empty string otherwise.
  std::string RetiredText() const;

 private:
  void Poll();
  void AskOtherNodes();
  // Probes the seeds and this round's share of the book. Returns the other stores of the cluster.
  Probes ProbeMembers(const storage::v1::StoreManifest& manifest,
                      const storage::v1::StoreBook& book, size_t round) const;
  void LogIsolation(const storage::v1::StoreBook& book);
  void SetRetired(bool retired);

  const NodeInfo node_;
  const LocalStore* const store_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  std::atomic<bool> retired_{false};
  // This is used only inside the event loop.
  consensus::Instant list_fresh_until_ = consensus::Instant::min();
  // These are used only by Poll.
  size_t rounds_ = 0;
  bool was_unlisted_ = false;
  bool isolation_logged_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_MEMBERSHIP_WATCH_H_
