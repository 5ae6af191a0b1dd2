// What the sending and the receiving store of a snapshot agree on.
//
// snapshot_sender.h describes the chunks, and kv/range_state/range_snapshot.h the rows in them.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_FORMAT_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_FORMAT_H_

#include <cstdint>

#include "kv/range_state/range_snapshot.h"
#include "range/types/formats.h"
#include "range/types/request.h"

namespace rasputin::range {

// Each side gives a transfer up when it has heard nothing for this many lease durations.
inline constexpr int kSnapshotTimeoutLeases = 15;

// The jobs of snapshots use these queues of Readers, which no collection has as its id.
inline constexpr uint64_t kSnapshotReadQueue = ~uint64_t{0} - 16;
inline constexpr uint64_t kSnapshotStageQueue = kSnapshotReadQueue + 1;
// So do the jobs that hash or list all rows of a replica.
inline constexpr uint64_t kSliceQueue = kSnapshotReadQueue + 2;
// The log entries that lagging members lack are read in this queue.
inline constexpr uint64_t kCatchUpQueue = kSnapshotReadQueue + 3;

inline kv::RangeBounds BoundsOf(const RangeDescriptor& descriptor) {
  return {descriptor.range_id(), descriptor.start_key(), descriptor.end_key()};
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_FORMAT_H_
