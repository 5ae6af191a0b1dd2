// Keeps the calls that wait for the node's store, each with the time at which its wait ends.
//
// The class is not thread-safe. Use it inside the event loop, like everything that touches a
// ServerCall.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_HELD_CALLS_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_HELD_CALLS_H_

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "consensus/core/types.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class HeldCalls {
 public:
  // A call with a longer timeout, or with none, is treated as if it had this timeout.
  static constexpr consensus::Duration kCallDurationMax = std::chrono::seconds(60);
  // The wait ends up to this long before the deadline. At the deadline gRPC would cut the call off,
  // and the client would not learn that nothing was executed.
  static constexpr consensus::Duration kReserveMax = std::chrono::milliseconds(50);

  // Returns until when a call may be held. `alone` means that no other node could answer it.
  // Otherwise the client keeps half of its time to ask another node.
  static consensus::Instant Until(const ServerCall& call, bool alone) {
    const consensus::Duration time =
        call.deadline() == consensus::Instant::max()
            ? kCallDurationMax
            : std::min(call.deadline() - call.started(), kCallDurationMax);
    return call.started() + (alone ? time - std::min(kReserveMax, time / 10) : time / 2);
  }

  void Add(ServerCall* call, consensus::Instant until) {
    until_[call] = until;
    order_.emplace(until, call);
  }
  // Returns false if the call is not held.
  bool Remove(ServerCall* call) {
    const auto found = until_.find(call);
    if (found == until_.end()) return false;
    order_.erase({found->second, call});
    until_.erase(found);
    return true;
  }
  // Removes and returns the calls whose wait has ended, earliest first. Instant::max() takes all.
  std::vector<ServerCall*> Take(consensus::Instant now) {
    std::vector<ServerCall*> taken;
    while (!order_.empty() && order_.begin()->first <= now) {
      taken.push_back(order_.begin()->second);
      Remove(taken.back());
    }
    return taken;
  }
  // Returns when the next wait ends, or Instant::max() if no call is held.
  consensus::Instant next() const {
    return order_.empty() ? consensus::Instant::max() : order_.begin()->first;
  }

 private:
  std::map<ServerCall*, consensus::Instant> until_;
  std::set<std::pair<consensus::Instant, ServerCall*>> order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_HELD_CALLS_H_
