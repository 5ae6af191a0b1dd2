// Asks the keyspaces that this store leads for due leases, and proposes their end [E-14].
//
// It holds nothing that must survive, because a leader lists a lease again until its row is gone.
// Each keyspace has one request under way. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_KEYSPACE_REAPER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_KEYSPACE_REAPER_H_

#include <cstdint>
#include <set>

#include "server/front/routing/front_part.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

class KeyspaceReaper : public FrontPart {
 public:
  KeyspaceReaper(PartList* parts, StoreId self, StorePort* store, Keyspaces* keyspaces)
      : FrontPart(parts), self_(self), store_(store), keyspaces_(keyspaces) {}

  void OnLeader(RangeId range, StoreId leader) override;

 private:
  // Ends at once unless the range is that of a keyspace, and otherwise when another store leads it.
  Task<> Poll(RangeId range);
  // Ends the leases that are due, and returns when to ask again.
  Task<Instant> Reap(uint64_t keyspace);

  const StoreId self_;
  StorePort* const store_;
  Keyspaces* const keyspaces_;
  std::set<RangeId> polled_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_KEYSPACE_REAPER_H_
