// Measures the work that went into a batch, so that a backlog is applied in short turns.
//
// A small row takes far more time than its bytes suggest. The function is pure.

#ifndef RASPUTIN_RANGE_REPLICA_BATCH_WEIGHT_H_
#define RASPUTIN_RANGE_REPLICA_BATCH_WEIGHT_H_

#include <algorithm>
#include <cstdint>

#include "kv/engine/indexed_batch.h"

namespace rasputin::range {

// Returns the size that counts towards the limits of a batch and of a turn.
inline uint64_t WeighedBytesOf(const kv::IndexedBatch& batch) {
  constexpr uint64_t kBytesPerEditMin = 1 << 10;
  return std::max<uint64_t>(batch.SizeBytes(), batch.edit_count() * kBytesPerEditMin);
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_BATCH_WEIGHT_H_
