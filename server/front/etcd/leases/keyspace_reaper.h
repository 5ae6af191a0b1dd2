// Asks the keyspaces that this store leads for due leases, and proposes their end [E-14].
//
// It holds nothing that must survive, because a leader lists a lease again until its row is gone.
// Each keyspace has one request under way. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LEASES_KEYSPACE_REAPER_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LEASES_KEYSPACE_REAPER_H_

#include <cstdint>
#include <set>

#include "absl/strings/cord.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

class KeyspaceReaper {
 public:
  explicit KeyspaceReaper(Keyspaces* keyspaces) : keyspaces_(keyspaces) {}

  // This may be called within the store's turn, for a range of any collection.
  void OnLeader(RangeId range, StoreId leader);
  // Looks at the ranges that the store has begun to lead. Returns true if there were any.
  bool Run(const ClockReading& now);
  bool HasWork() const { return !newly_led_.empty(); }

 private:
  void Poll(const ClockReading& now, RangeId range);
  void PollAt(const ClockReading& now, Instant at, RangeId range);
  // Sends the KeyspaceExpire until it leaves no work, and polls again at `next`.
  void Expire(const ClockReading& now, RangeId range, uint64_t keyspace, const absl::Cord& command,
              Instant next);

  Keyspaces* const keyspaces_;
  std::set<RangeId> newly_led_;
  std::set<RangeId> polled_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LEASES_KEYSPACE_REAPER_H_
