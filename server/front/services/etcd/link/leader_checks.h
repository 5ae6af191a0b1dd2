// Finds out whether a keyspace has a leader, for a store that holds no replica of it.
//
// It reads the keyspace's state, and only while calls with `hasleader` come. A leader that is
// merely slow counts as present. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_LEADER_CHECKS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_LEADER_CHECKS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class LeaderChecks : public FrontPart {
 public:
  LeaderChecks(PartList* parts, Dispatcher* dispatcher)
      : FrontPart(parts), dispatcher_(dispatcher), checked_(scheduler_) {}

  // Returns the result of a recent check. If there is none, one is begun.
  std::optional<bool> HasLeader(uint64_t keyspace);
  // Ends when HasLeader has a result, or at the deadline.
  Task<> AwaitResult(uint64_t keyspace, Instant deadline);

 private:
  struct Checks {
    std::optional<bool> has_leader;
    bool was_asked = true;  // HasLeader was called since the last check began.
  };

  Task<> CheckWhileAsked(uint64_t keyspace);

  Dispatcher* const dispatcher_;
  // A keyspace has an entry just as long as CheckWhileAsked runs for it.
  std::map<uint64_t, Checks> checks_;
  Condition checked_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_LEADER_CHECKS_H_
