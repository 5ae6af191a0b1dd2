// Compacts keyspaces for clients and by age, and sweeps the compacted changes away later [E-11].
//
// Each visit of the upkeep reads the state, which keeps the leader's KeyspaceReport current. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEYSPACE_COMPACTOR_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEYSPACE_COMPACTOR_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/calls/upkeep.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

class KeyspaceCompactor : public FrontPart {
 public:
  // Streams and watches that are under way have at least this long after a compaction.
  static constexpr Duration kSweepDelay = std::chrono::seconds(60);

  // Gives `upkeep` its job.
  KeyspaceCompactor(PartList* parts, const FrontOptions* options, StorePort* store,
                    api::Router* router, Dispatcher* dispatcher, Keyspaces* keyspaces,
                    Upkeep* upkeep, const RevisionPins* pins);

  // A physical compaction is answered after its sweep, or else at the deadline. The work goes on if
  // the caller is cancelled.
  Task<CallResult> Compact(uint64_t keyspace, etcdserverpb::CompactionRequest request,
                           Instant deadline);

 private:
  // A new leader starts without this, so it only sweeps later.
  struct Schedule {
    uint64_t ripe = 0;      // The changes below this revision may be swept.
    uint64_t ripening = 0;  // This revision becomes the ripe one at `ripe_at`.
    Instant ripe_at = Instant::min();
    Instant rests_until = Instant::min();
    std::optional<uint64_t> tried_from;  // The last sweep began at this revision.
  };

  Task<CallResult> CompactAndSweep(uint64_t keyspace, etcdserverpb::CompactionRequest request,
                                   Instant deadline);
  // These two return how long the upkeep may leave the range alone.
  Task<Duration> Visit(UpkeepRange range);
  Task<Duration> SweepIfDue(uint64_t keyspace, storage::v1::KeyspaceState state, bool hurries);
  Task<KeyspaceWriteReply> SendCompaction(uint64_t keyspace, int64_t revision, Instant deadline);
  // [T-62] A failure is ignored, because the next visit tries again.
  Task<> EndReleasedHolds(uint64_t keyspace);
  // Sends one sweep after the other, until none is needed, one fails or `duration` has passed.
  // Returns whether a further sweep would find work.
  Task<bool> Sweep(uint64_t keyspace, uint64_t below, Duration duration);
  // [E-10] Returns the lowest revision that an answer still reads at any store which can be asked,
  // or else `below`.
  Task<uint64_t> FindLowestPin(uint64_t keyspace, uint64_t below);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  Keyspaces* const keyspaces_;
  const RevisionPins* const pins_;
  std::map<uint64_t, Schedule> schedules_;  // It has the keyspaces with something to sweep.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEYSPACE_COMPACTOR_H_
