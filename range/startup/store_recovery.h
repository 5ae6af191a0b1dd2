// Rebuilds the replicas of a store from its engine and its log when the store is opened.
//
// It repairs the differences between the two that a crash can leave, and reports any other
// difference as DATA_LOSS. An object is used once. It is not thread-safe.

#ifndef RASPUTIN_RANGE_STARTUP_STORE_RECOVERY_H_
#define RASPUTIN_RANGE_STARTUP_STORE_RECOVERY_H_

#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/log/segment_file.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/replica_starter.h"
#include "range/lifecycle/tombstones.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// Opens the shared log and fills `recovered`. Returns DATA_LOSS if a store that has run has no log.
absl::StatusOr<std::unique_ptr<consensus::log::SharedLog>> OpenLog(
    const StoreOptions& options, const storage::v1::StoreManifest& manifest,
    consensus::log::SegmentDirectory* directory, consensus::log::Recovered* recovered);

class StoreRecovery {
 public:
  // Arguments passed by pointer must outlive the object.
  StoreRecovery(const kv::Engine* engine, kv::IndexedBatch* batch, consensus::log::SharedLog* log,
                Observer* observer, ReplicaTable* replicas, Tombstones* tombstones,
                AbsorbedRanges* absorbed, ReplicaStarter* starter, Removals* removals);

  // Fills the empty table and starts the replicas. `recovered` comes from OpenLog.
  absl::Status Run(const ClockReading& now, const storage::v1::StoreManifest& manifest,
                   consensus::log::Recovered recovered);

 private:
  absl::Status CreateFirstRanges(const storage::v1::StoreManifest& manifest);
  // Returns whether the range was removed from this store or absorbed.
  absl::StatusOr<bool> IsGone(RangeId range) const;
  // Adds the replica, and brings its log into line with the engine.
  absl::Status RecoverReplica(const RangeDescriptor& descriptor,
                              consensus::log::Recovered* recovered);
  // Loads the tombstones, and removes the logs that removed replicas left behind.
  absl::Status RecoverTombstones(consensus::log::Recovered* recovered);
  absl::Status StartRecovered(const consensus::log::Recovered& recovered, const ClockReading& now);

  const kv::Engine* const engine_;
  kv::IndexedBatch* const batch_;
  consensus::log::SharedLog* const log_;
  Observer* const observer_;
  ReplicaTable* const replicas_;
  Tombstones* const tombstones_;
  AbsorbedRanges* const absorbed_;
  ReplicaStarter* const starter_;
  Removals* const removals_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_STARTUP_STORE_RECOVERY_H_
