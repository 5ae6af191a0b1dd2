// Serves etcd's call Snapshot, which sends a keyspace as a file of etcd [E-40] [E-41].
//
// The file is encoded while it is sent, and never stored. The class is deterministic and not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_SERVICE_H_

#include <cstddef>

#include "etcd/rpc.pb.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/routing/workers.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class SnapshotService : public EtcdService {
 public:
  static constexpr size_t kSnapshotsAtOnce = 2;

  SnapshotService(PartList* parts, const FrontOptions* options, CallTable* calls,
                  Keyspaces* keyspaces, RevisionPins* pins, Workers* workers)
      : EtcdService(parts, calls, keyspaces), options_(options), pins_(pins), workers_(workers) {}

  Task<CallResult> Snapshot(KeyspaceCall call, etcdserverpb::SnapshotRequest request);

 private:
  struct Sending;

  // Waits for a turn, and goes on until the first piece of the file is known.
  Task<> Prepare(const KeyspaceCall* call, Sending* sending);
  // Returns false if the client has stopped reading.
  Task<bool> Send(CallId id, etcdserverpb::SnapshotResponse response);

  const FrontOptions* const options_;
  RevisionPins* const pins_;
  Workers* const workers_;
  Semaphore turns_{scheduler_, kSnapshotsAtOnce};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_SERVICE_H_
