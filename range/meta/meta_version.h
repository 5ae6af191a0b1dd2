// Keeps the cluster version in the meta range.
//
// Invariant: no listed store can run a program that knows less than the cluster version. Version 1
// has no row, so that its state equals that of programs which know nothing of versions. The
// functions are deterministic.

#ifndef RASPUTIN_RANGE_META_META_VERSION_H_
#define RASPUTIN_RANGE_META_META_VERSION_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {

// Returns the cluster version; see range/types/formats.h. A command that needs a higher one must be
// refused without changing any row, because older replicas do the same.
absl::StatusOr<uint32_t> LoadClusterVersion(const kv::IndexedBatch& batch);
absl::StatusOr<uint32_t> LoadClusterVersion(const kv::Engine& engine);

void WriteClusterVersion(uint32_t version, kv::IndexedBatch* batch);

// Returns an error, which stops the replica, if a version comes into force that it does not know.
absl::StatusOr<kv::Outcome> RaiseVersion(const storage::v1::RaiseVersion& command,
                                         kv::IndexedBatch* batch);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_VERSION_H_
