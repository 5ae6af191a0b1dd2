// A snapshot that is arriving, or has arrived and is not installed yet.
//
// Its rows are staged outside the engine's visible state. Destroying the value discards them, at
// the latest when the job that is staging some has ended.

#ifndef RASPUTIN_RANGE_SNAPSHOT_STAGED_SNAPSHOT_H_
#define RASPUTIN_RANGE_SNAPSHOT_STAGED_SNAPSHOT_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "absl/strings/cord.h"
#include "consensus/core/message.h"
#include "consensus/log/shared_log.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/flush_ahead.h"
#include "range/snapshot/snapshot_receiver.h"
#include "range/snapshot/token_bucket.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

struct StagedSnapshot {
  // This is the message of the first chunk. Its body is replaced by the final acknowledgement.
  consensus::Message envelope;
  storage::v1::SnapshotHeader header;
  RangeDescriptor replaced;  // Its bounds cover all keys that the installation clears.
  Superseded superseded;
  std::unique_ptr<SnapshotReceiver> receiver;
  // While `is_staging`, only the job may use the writer.
  std::shared_ptr<kv::RangeSnapshotWriter> writer;
  bool is_staging = false;
  uint64_t reserved_bytes = 0;        // It still needs about this much of the disk.
  std::deque<absl::Cord> pieces;      // These have arrived in order, and wait to be staged.
  std::optional<TokenBucket> bucket;  // It paces the staging.
  consensus::SnapshotAck ack;         // It counts only staged chunks, which bounds `pieces`.
  bool is_whole = false;              // All chunks are staged and checked.
  kv::AppliedState applied;           // Once it is whole, this matches the receiver's position.

  // A whole snapshot waits for flushes, so that the turn which ingests it has little to wait for.
  FlushAhead flush_ahead;
  // The sender's term is logged before the rows are installed. This is that append, or 0 before it.
  consensus::log::Lsn hard_state_lsn;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_STAGED_SNAPSHOT_H_
