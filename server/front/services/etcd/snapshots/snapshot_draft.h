// Runs the writer of one snapshot on the threads for files, and frees it there too.
//
// One step may run at a time. Work that has begun outlives the object. The class is deterministic
// and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_DRAFT_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_DRAFT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "api/etcd_snapshot/snapshot_writer.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/snapshot_files.h"
#include "server/front/routing/workers.h"
#include "server/front/tasks/semaphore.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

class SnapshotDraft {
 public:
  using Failure = std::optional<CallResult>;
  // It runs on another thread, so it must own what it uses.
  using Change = std::function<void(api::etcd::SnapshotWriter* writer)>;
  struct Piece {
    std::string bytes;
    uint64_t remaining_bytes = 0;
  };

  // The memory and the file are freed by a task in `cleanup`, which then gives `turn` back.
  SnapshotDraft(Workers* workers, TaskGroup* cleanup, Semaphore::Permit turn);
  SnapshotDraft(const SnapshotDraft&) = delete;
  SnapshotDraft& operator=(const SnapshotDraft&) = delete;
  ~SnapshotDraft();

  // It must succeed before the other steps.
  Task<Failure> Open(std::shared_ptr<SnapshotFiles> files, uint64_t scratch_bytes);
  Task<Failure> Apply(Change change);
  // Returns the next bytes of the sealed file. The last piece has none remaining.
  Task<RefusalOr<Piece>> NextPiece();

 private:
  struct Shared;

  static Task<> Discard(Workers* workers, std::shared_ptr<Shared> shared, Semaphore::Permit turn);
  Task<Failure> Run(std::function<absl::Status(Shared*)> step);

  Workers* const workers_;
  TaskGroup* const cleanup_;
  Semaphore::Permit turn_;
  std::shared_ptr<Shared> shared_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_SNAPSHOTS_SNAPSHOT_DRAFT_H_
