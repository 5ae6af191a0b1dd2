// Runs the snapshot transfers that arrive at a store [H-13], at most one for each range.
//
// It has chunks staged by jobs, one job at a time for each transfer, and acknowledges what is
// staged. Whole snapshots go to SnapshotInstaller. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_INCOMING_SNAPSHOTS_H_
#define RASPUTIN_RANGE_SNAPSHOT_INCOMING_SNAPSHOTS_H_

#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/message.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "range/snapshot/copy_pace.h"
#include "range/snapshot/snapshot_admission.h"
#include "range/snapshot/snapshot_installer.h"
#include "range/snapshot/staged_snapshot.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class IncomingSnapshots {
 public:
  // Arguments passed by pointer must outlive the object.
  IncomingSnapshots(const StoreOptions* options, kv::Engine* engine, const ReplicaTable* replicas,
                    Outbox* outbox, SnapshotAdmission* admission, SnapshotInstaller* installer,
                    CopyPace* pace);

  void OnChunk(const ClockReading& now, const consensus::Message& message);
  // Returns whether a transfer of the range is under way and its sender was heard recently.
  bool IsReceiving(const ClockReading& now, RangeId range) const;
  // Stages what is due, installs whole snapshots and discards transfers that timed out. The log is
  // synced up to `durable`. Everything applied must have been written to the engine.
  absl::Status InstallComplete(const ClockReading& now, consensus::log::Lsn durable);
  consensus::Instant NextDeadline(consensus::log::Lsn durable) const;

  // Discards the transfer of a range that was absorbed.
  void Cancel(RangeId range) { transfers_.erase(range); }
  // The range was removed from the log, so its transfer must log the hard state again.
  void OnLogRemoved(RangeId range);

  // Returns the ranges that it has lately refused for lack of room, and still would.
  std::vector<RangeId> ListRefused(const ClockReading& now) const;
  uint64_t bytes_staged() const { return bytes_staged_; }  // See StoreCounters.

 private:
  class StageJob;
  struct Refusal {
    uint64_t needed_bytes = 0;
    consensus::Instant forgotten_at;
  };

  consensus::SnapshotAck TakeChunk(const ClockReading& now, const consensus::Message& message);
  // Returns the refusal, or nullopt if the transfer has begun.
  std::optional<consensus::SnapshotStatus> BeginReceiving(const ClockReading& now,
                                                          const consensus::Message& message);
  absl::Status TakePieces(const ClockReading& now, const consensus::SnapshotChunk& chunk,
                          StagedSnapshot* staged);
  // Stages the waiting pieces of the range's transfer, as far as the pace allows. A failure ends
  // the transfer.
  void Stage(const ClockReading& now, RangeId range);
  // Acknowledges the job's work. Returns false if its transfer has ended.
  bool OnStaged(const StageJob& job);
  // Returns true if the transfer is over, because the snapshot is installed or no longer admitted.
  absl::StatusOr<bool> TryInstall(const ClockReading& now, consensus::log::Lsn durable,
                                  StagedSnapshot* staged);
  // Returns true at most once for each replica.
  bool IsOfferOutdated(RangeId range);
  // Returns whether the snapshot of another range is arriving that has keys of this one.
  bool IsReceivingKeysOf(const ClockReading& now, const RangeDescriptor& descriptor) const;
  bool HasSlotFor(const storage::v1::SnapshotHeader& header) const;
  // Returns how much disk the snapshot needs at least. It is 0 for a small one.
  uint64_t NeededBytes(const storage::v1::SnapshotHeader& header) const;
  // Returns whether that much fits beside the rest of the transfers under way.
  bool HasRoom(uint64_t bytes) const;
  // A silent sender may be gone, so another one may take over.
  bool IsSilent(const ClockReading& now, const StagedSnapshot& staged) const;
  consensus::Duration Timeout() const;

  const StoreOptions* const options_;
  kv::Engine* const engine_;
  const ReplicaTable* const replicas_;
  Outbox* const outbox_;
  SnapshotAdmission* const admission_;
  SnapshotInstaller* const installer_;
  CopyPace* const pace_;

  std::map<RangeId, StagedSnapshot> transfers_;
  std::map<RangeId, Refusal> refusals_;
  uint64_t bytes_staged_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_INCOMING_SNAPSHOTS_H_
