// Takes the local store out of its cluster when its pod is scaled away, and brings it back.
//
// While the file LEAVING exists, the node has its own store decommissioned. So the program that
// makes the file needs no permission to operate the cluster. A node that starts with that file is
// wanted again. If its store is still listed, the store becomes active once it has caught up. If it
// is off the list, it is deleted, and the node joins as a new store. That loses nothing, because
// the meta range takes only stores without replicas off the list, and never lists an id again.
//
// A further store leaves with the first one. If its node has given it up, it leaves and then ends.
// Without the file, nothing happens: a store that an operator has removed stays out of service.
// The starting thread calls Inspect, and the polling then runs on the scheduler.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_DEPARTURE_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_DEPARTURE_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "google/protobuf/message_lite.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/range.pb.h"
#include "server/front/ports/ports.h"
#include "server/net/peer/peer_caller.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/membership/departure_markers.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class Departure {
 public:
  // A store that is active again keeps its marker for this many polls, which are a second apart.
  // The command that takes it off the list may have been under way already.
  static constexpr int kPollsAfterReturn = 60;

  struct Ports {
    PeerCaller call_peer;
    // Has the local front end carry out an administrative call, and waits for the answer.
    std::function<CallResult(Rpc, const google::protobuf::MessageLite&, consensus::Duration)> call;
    std::function<bool()> is_ready;
    std::function<bool()> is_retired;
    // An open store cannot be deleted, so the next process has to do that.
    std::function<void(const absl::Status&)> end_process;
    std::function<void()> stop_process;  // This is the same without an error.
  };

  // The store and the scheduler must outlive this object.
  Departure(NodeInfo node, LocalStore* store, WorkScheduler* scheduler, Ports ports);

  // Does what LocalStore::Inspect does, but first deletes a returning store that is off the list.
  // Only for such a store does it call other nodes, for a few seconds at most. It returns CANCELLED
  // if the store was given up and is gone.
  absl::StatusOr<LocalStore::Contents> Inspect();
  // Starts polling. Call it once, when `own_store` is open.
  void Start(uint64_t own_store);

 private:
  absl::StatusOr<LocalStore::Contents> InspectOrDelete();
  bool MustLeave() const;
  bool IsOffTheList(const storage::v1::StoreManifest& manifest) const;
  // Returns false if polling is over.
  bool Poll();
  void Schedule();
  void Leave();
  bool Return();
  // Returns whether the meta range has recorded the state. It logs each new refusal.
  bool SetState(type::v1::StoreState state);

  const NodeInfo node_;
  LocalStore* const store_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  const DepartureMarkers markers_;
  uint64_t own_store_ = 0;
  bool returning_ = false;
  bool decommissioning_ = false;
  int polls_since_return_ = 0;  // It is 0 until the store is active again.
  std::string last_refusal_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_DEPARTURE_H_
