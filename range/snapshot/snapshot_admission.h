// Decides whether the store may take a snapshot, and which keys and replicas it replaces.
//
// It is asked at the first chunk and again just before the installation, because the replicas may
// change in between. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_ADMISSION_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_ADMISSION_H_

#include <optional>

#include "consensus/core/message.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/membership_checks.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/replica_starter.h"
#include "range/lifecycle/tombstones.h"
#include "range/snapshot/staged_snapshot.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class SnapshotAdmission {
 public:
  // Arguments passed by pointer must outlive the object.
  SnapshotAdmission(const ReplicaTable* replicas, const Tombstones* tombstones,
                    const AbsorbedRanges* absorbed, const ReplicaStarter* starter,
                    Removals* removals, MembershipChecks* checks);

  // Returns the refusal for the sender, or nullopt if the snapshot is admitted; then it fills
  // `superseded`. If a stale replica blocks the snapshot, it takes the first step to remove it.
  std::optional<consensus::SnapshotStatus> Check(const ClockReading& now,
                                                 const consensus::Message& envelope,
                                                 const storage::v1::SnapshotHeader& header,
                                                 const consensus::LogPosition& position,
                                                 Superseded* superseded);
  // Returns `snapshot` with its bounds widened to the local replicas that it replaces. The range's
  // own replica is wider than the snapshot if it has missed a split.
  RangeDescriptor ReplacedBy(const RangeDescriptor& snapshot, const Superseded& superseded) const;
  // Returns whether the staged rows still replace exactly what has to be replaced.
  bool StillFits(const StagedSnapshot& staged, const Superseded& superseded) const;

 private:
  bool IsBlocked(const storage::v1::SnapshotHeader& header, Superseded* superseded);

  const ReplicaTable* const replicas_;
  const Tombstones* const tombstones_;
  const AbsorbedRanges* const absorbed_;
  const ReplicaStarter* const starter_;
  Removals* const removals_;
  MembershipChecks* const checks_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_ADMISSION_H_
