// Lets threads other than the executors run code in the event loop, query the store and call the
// front end.
//
// The class is thread-safe, but must not be called from inside the event loop.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_LOOP_ACCESS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_LOOP_ACCESS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "absl/strings/cord.h"
#include "consensus/core/types.h"
#include "google/protobuf/message_lite.h"
#include "range/store.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/ports/ports.h"
#include "server/loop/turn/arrival.h"
#include "server/loop/turn/event_loop.h"

namespace rasputin::server {

class LoopAccess {
 public:
  // An HTTP page waits at most this long for the event loop, because /healthz shares its thread.
  static constexpr consensus::Duration kPageWaitMax = std::chrono::milliseconds(200);

  // The event loop must outlive this object.
  explicit LoopAccess(EventLoop* loop) : loop_(loop) {}

  // Waits until the event loop is free, and runs `work` inside it on the calling thread.
  void Run(const std::function<void()>& work);
  // Is like Run, but gives up and returns false if the event loop stays busy for `wait`.
  bool RunWithin(consensus::Duration wait, const std::function<void()>& work);

  // Starts a call at the front end. `done` runs inside the event loop, and gets UNAVAILABLE if no
  // store is open. It is never called if the node stops first.
  void StartCall(Rpc method, const absl::Cord& request, consensus::Duration timeout,
                 const std::function<void(CallResult)>& done);
  // Starts a call and waits for its result, for at most twice the timeout.
  CallResult Call(Rpc method, const google::protobuf::MessageLite& request,
                  consensus::Duration timeout);

  // Returns whether a store is open and each of its replicas knows a leader.
  bool RangesHaveLeaders();
  // Returns the local replicas, or nullopt if the event loop stays busy for kPageWaitMax.
  std::optional<std::vector<range::ReplicaStatus>> ListReplicas();
  // Returns the queries that Arrival makes, except `is_in_contact`. They refer to this object.
  Arrival::Ports ArrivalPorts();
  // Returns whether the meta range's leader answers within about a second.
  bool ReachesMetaLeader();

 private:
  std::optional<Arrival::View> ArrivalView();
  std::optional<Arrival::Ranges> ListFollowed();
  std::vector<Arrival::Answer> AskLeaders(const Arrival::Ranges& ranges);

  EventLoop* const loop_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_LOOP_ACCESS_H_
