// Asks the other nodes at the start whether this node may use the store in its directory.
//
// Four cases are refused because they would do harm. The store already runs elsewhere. An operator
// has declared it lost. Another cluster counts this node as a member, so that its clients would get
// answers from the wrong cluster. Or the directory is an older one, and its cluster still runs the
// older program. Outdated seeds cause only a warning, because a store knows where the others
// are.
//
// The methods block. The starting thread calls Check, DiscardProbes and WatchLateSeeds, and other
// threads only read afterwards.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_IDENTITY_CHECK_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_IDENTITY_CHECK_H_

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/probe_all.h"
#include "server/node/bootstrap/node_info.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class IdentityCheck {
 public:
  // `end_process` is called on a background thread if WatchLateSeeds finds a conflict. The
  // scheduler must outlive this object. With an older directory, Check waits up to `mute_wait` for
  // a node that takes connections but gives no answer.
  IdentityCheck(NodeInfo node, WorkScheduler* scheduler, PeerCaller call_peer,
                std::function<void(const absl::Status&)> end_process,
                consensus::Duration mute_wait = std::chrono::seconds(30));

  // Returns FAILED_PRECONDITION if the store must not be opened. `book` is its list of stores.
  absl::Status Check(const storage::v1::StoreManifest& manifest,
                     const storage::v1::StoreBook& book);
  // Keeps asking the seeds for a minute if one of them did not answer Check. When all nodes start
  // at once, and one has the wrong directory, nobody may answer at first.
  void WatchLateSeeds(const storage::v1::StoreManifest& manifest);

  // Returns the answers that Check got. If there are none, it probes the seeds now.
  Probes RecentProbes() const;
  // Forgets the answers that Check got, because the store will be opened much later.
  void DiscardProbes() { first_probes_.clear(); }

 private:
  // Fails if no seed is in the store's cluster, and more seeds claim this node for another cluster
  // than are silent.
  absl::Status CheckClaims(const storage::v1::StoreManifest& manifest, const Probes& probes) const;
  bool ClaimsThisNode(const peer::v1::ProbeResponse& probe) const;
  // Returns whether the stores that `survivor` calls lost have a quorum of the meta range.
  bool LostStoresStillServe(const peer::v1::ProbeResponse& survivor) const;
  absl::Status CheckNotForgotten(const storage::v1::StoreManifest& manifest) const;
  Probes FindOlderPrograms(const storage::v1::StoreManifest& manifest,
                           const std::vector<std::string>& addresses) const;
  absl::Status CheckOlderProgramsAreStopped(const storage::v1::StoreManifest& manifest,
                                            std::vector<std::string> addresses) const;
  absl::Status CheckRunsNowhereElse(const storage::v1::StoreManifest& manifest,
                                    const std::string& old_address) const;
  // Returns whether another process has answered for this store.
  bool IsTwin(const storage::v1::StoreManifest& manifest,
              const peer::v1::ProbeResponse& probe) const;
  absl::Status RefuseTwin(const storage::v1::StoreManifest& manifest,
                          const std::string& address) const;
  void ScheduleRecheck(const storage::v1::StoreManifest& manifest, int rechecks_left);

  const NodeInfo node_;
  WorkScheduler* const scheduler_;
  const PeerCaller call_peer_;
  const std::function<void(const absl::Status&)> end_process_;
  const consensus::Duration mute_wait_;
  Probes first_probes_;
  // The cluster has no other node, so foreign seeds can only mean that this one is to join them.
  bool is_alone_ = false;
  bool moved_ = false;  // The store was last used at another address, or at an unknown one.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_IDENTITY_CHECK_H_
