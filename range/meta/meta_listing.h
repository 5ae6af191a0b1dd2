// Lists the ranges, collections and stores of the meta range, for the report of a stopped store.
//
// The function is deterministic and changes nothing.

#ifndef RASPUTIN_RANGE_META_META_LISTING_H_
#define RASPUTIN_RANGE_META_META_LISTING_H_

#include "absl/status/status.h"
#include "kv/engine/indexed_batch.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::range::meta {

// Includes the pending edits of `rows`. Fails with DATA_LOSS or an error of the engine.
absl::Status ListDirectory(const kv::IndexedBatch& rows, storage::v1::DirectoryReport* report);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_LISTING_H_
