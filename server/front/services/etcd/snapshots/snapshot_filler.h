// Reads one revision of a keyspace into the draft of a snapshot, page by page [E-40].
//
// It checks again that the caller may have all that it reads. The class is deterministic and not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_FILLER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_FILLER_H_

#include <cstdint>
#include <memory>

#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/services/etcd/snapshots/snapshot_draft.h"

namespace rasputin::server {

class SnapshotFiller {
 public:
  // The arguments must outlive the object.
  SnapshotFiller(const FrontOptions* options, Scheduler* scheduler, Keyspaces* keyspaces,
                 RevisionPins* pins, const KeyspaceCall* call, SnapshotDraft* draft);

  // Opens, fills and seals the draft.
  Task<SnapshotDraft::Failure> Fill();

 private:
  using Failure = SnapshotDraft::Failure;
  using Page = std::shared_ptr<const storage::v1::KeyspaceAnswer>;

  Task<> LookForLeader();
  // The first read sets the revision. The later ones may go to any replica that has applied it.
  Task<RefusalOr<Page>> Read(storage::v1::KeyspaceRead read);
  Task<Failure> AddUsers();
  Task<Failure> AddLeases(Page first);
  Task<Failure> AddKeys();
  Task<Failure> AddLastDeletions();

  const FrontOptions* const options_;
  Scheduler* const scheduler_;
  Keyspaces* const keyspaces_;
  const KeyspaceCall* const call_;
  SnapshotDraft* const draft_;
  RevisionPins* const pins_;
  bool has_leader_ = true;
  uint64_t revision_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_FILLER_H_
