// Calls that wait until their node can carry them out, and until when each of them does.
//
// Not thread-safe: inside the shard, like everything that touches a ServerCall.

#ifndef RASPUTIN_SERVER_INTAKE_HELD_CALLS_H_
#define RASPUTIN_SERVER_INTAKE_HELD_CALLS_H_

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "consensus/core/types.h"
#include "server/rpc/server_call.h"

namespace rasputin::server {

class HeldCalls {
 public:
  // How long a call without a deadline counts as begun with.
  static constexpr consensus::Duration kCallDurationMax = std::chrono::seconds(60);
  // At the deadline gRPC would cut the call off, and its client would not learn that nothing was
  // executed.
  static constexpr consensus::Duration kReserveMax = std::chrono::milliseconds(50);

  // Until when a call may be held. `alone`: no other node can answer it either; otherwise its
  // client has half of the time left to ask one.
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
  // False: it is not held.
  bool Remove(ServerCall* call) {
    const auto found = until_.find(call);
    if (found == until_.end()) return false;
    order_.erase({found->second, call});
    until_.erase(found);
    return true;
  }
  // Those whose time is over, first come first; Instant::max(): all.
  std::vector<ServerCall*> Take(consensus::Instant now) {
    std::vector<ServerCall*> taken;
    while (!order_.empty() && order_.begin()->first <= now) {
      taken.push_back(order_.begin()->second);
      Remove(taken.back());
    }
    return taken;
  }
  // When the next one's time is over; Instant::max(): there is none.
  consensus::Instant next() const {
    return order_.empty() ? consensus::Instant::max() : order_.begin()->first;
  }

 private:
  std::map<ServerCall*, consensus::Instant> until_;
  std::set<std::pair<consensus::Instant, ServerCall*>> order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_INTAKE_HELD_CALLS_H_
