// Replaces a range's local state by a snapshot that is complete and admitted.
//
// There are three steps, and a crash may follow each. First, the sender's term is made durable
// [H-19]; without a replica, a crash leaves an orphan that has vouched for nothing. Second, the
// engine ingests the rows durably; after a crash it is ahead of the log, and StoreRecovery trusts
// the engine. Third, the log's start moves to the snapshot's position. It is not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_INSTALLER_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_INSTALLER_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/indexed_batch.h"
#include "range/leases/lease_peers.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/replica_starter.h"
#include "range/snapshot/staged_snapshot.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"

namespace rasputin::range {

class SnapshotInstaller {
 public:
  // Arguments passed by pointer must outlive the object.
  SnapshotInstaller(kv::IndexedBatch* batch, consensus::log::SharedLog* log, Observer* observer,
                    ReplicaTable* replicas, Outbox* outbox, LeasePeers* peers,
                    ReplicaStarter* starter, Removals* removals);

  // Returns true when the snapshot is installed. Returns false if the call must be repeated, once
  // `staged->hard_state_lsn` is durable and retry_at() has come. The batch must be empty.
  absl::StatusOr<bool> Install(const ClockReading& now, consensus::log::Lsn durable,
                               StagedSnapshot* staged);
  // A full disk moves this instant into the future.
  consensus::Instant retry_at() const { return retry_at_; }
  uint64_t installed_count() const { return installed_count_; }

 private:
  void DropSuperseded(const StagedSnapshot& staged);

  kv::IndexedBatch* const batch_;
  consensus::log::SharedLog* const log_;
  Observer* const observer_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  LeasePeers* const peers_;
  ReplicaStarter* const starter_;
  Removals* const removals_;

  consensus::Instant retry_at_ = consensus::Instant::min();
  uint64_t installed_count_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_INSTALLER_H_
