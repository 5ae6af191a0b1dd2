// Keeps the calls of etcd's API that wait for room at the node, in the order of their arrival.
//
// Small calls have a queue of their own, so that they pass a burst of large ones. Use the class
// inside the event loop, like everything that touches a ServerCall.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_WAITING_CALLS_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_WAITING_CALLS_H_

#include <array>
#include <list>

#include "absl/container/flat_hash_map.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class WaitingCalls {
 public:
  bool empty() const { return places_.empty(); }
  // Returns null if the queue is empty.
  ServerCall* First(bool is_small) const {
    return lines_[is_small].empty() ? nullptr : lines_[is_small].front();
  }
  void Add(ServerCall* call, bool is_small) {
    places_[call] = {is_small, lines_[is_small].insert(lines_[is_small].end(), call)};
  }
  // Returns false if the call does not wait.
  bool Remove(ServerCall* call) {
    const auto entry = places_.extract(call);
    if (!entry.empty()) lines_[entry.mapped().is_small].erase(entry.mapped().position);
    return !entry.empty();
  }

 private:
  struct Place {
    bool is_small = false;
    std::list<ServerCall*>::iterator position;
  };

  std::array<std::list<ServerCall*>, 2> lines_;
  absl::flat_hash_map<ServerCall*, Place> places_;  // This map is never iterated.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_WAITING_CALLS_H_
