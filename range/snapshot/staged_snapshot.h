// A snapshot that is arriving, or has arrived and is not installed yet.
//
// Its rows are staged outside the engine's visible state. Destroying the value discards them.

#ifndef RASPUTIN_RANGE_SNAPSHOT_STAGED_SNAPSHOT_H_
#define RASPUTIN_RANGE_SNAPSHOT_STAGED_SNAPSHOT_H_

#include <memory>

#include "consensus/core/message.h"
#include "consensus/log/shared_log.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/snapshot/snapshot_receiver.h"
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
  std::unique_ptr<kv::RangeSnapshotWriter> writer;
  kv::AppliedState applied;  // Once all chunks are in, this matches the receiver's position.
  // The sender's term is logged before the rows are installed. This is that append, or 0 before it.
  consensus::log::Lsn hard_state_lsn;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_STAGED_SNAPSHOT_H_
