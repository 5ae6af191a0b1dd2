// Compacts keyspaces for clients and by age, and sweeps the compacted changes away later [E-11].
//
// Each visit of the upkeep reads the state, which keeps the leader's KeyspaceReport current. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEYSPACE_COMPACTOR_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEYSPACE_COMPACTOR_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>

#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/calls/upkeep.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

class KeyspaceCompactor {
 public:
  // Lists and watches that are under way have at least this long after a compaction.
  static constexpr Duration kSweepDelay = std::chrono::seconds(60);

  // Both must outlive the object. It gives `upkeep` its job.
  KeyspaceCompactor(Keyspaces* keyspaces, Upkeep* upkeep);

  // Finishes the call. A physical compaction is answered after its sweep, or else at the deadline.
  void Compact(const ClockReading& now, CallId id, uint64_t keyspace,
               const etcdserverpb::CompactionRequest& request, Instant deadline);

 private:
  // A new leader starts without this, so it only sweeps later.
  struct Schedule {
    uint64_t ripe = 0;      // The changes below this revision may be swept.
    uint64_t ripening = 0;  // This revision becomes the ripe one at `ripe_at`.
    Instant ripe_at = Instant::min();
    Instant rests_until = Instant::min();
  };
  // `more` says that a further sweep would find work.
  using Swept = std::function<void(const ClockReading& now, bool more)>;

  void Visit(const ClockReading& now, const UpkeepRange& range, Upkeep::Done done);
  void SweepIfDue(const ClockReading& now, uint64_t keyspace,
                  const storage::v1::KeyspaceState& state, bool hurries, Upkeep::Done done);
  void SendCompaction(const ClockReading& now, uint64_t keyspace, int64_t revision,
                      Instant deadline, Keyspaces::Then<storage::v1::KeyspaceResult> then);
  // Sends one sweep after the other, until none is needed, one fails or `until` has passed.
  void Sweep(const ClockReading& now, uint64_t keyspace, uint64_t below, Instant until, Swept then);

  Keyspaces* const keyspaces_;
  std::map<uint64_t, Schedule> schedules_;  // It has the keyspaces with something to sweep.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEYSPACE_COMPACTOR_H_
