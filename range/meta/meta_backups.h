// The meta range's list of backups; range/README.md "Backups" has its rules.
//
// The front end bounds the size of a row, and these functions the number of rows. They are pure,
// and an error status means damage.

#ifndef RASPUTIN_RANGE_META_META_BACKUPS_H_
#define RASPUTIN_RANGE_META_META_BACKUPS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {

inline constexpr size_t kBackupsMax = 1000;
// A user without `operate` gets a new row only while the list has fewer than this,
inline constexpr size_t kBackupsUnreservedMax = 900;
// and only while that user has fewer than this.
inline constexpr size_t kBackupsPerUserMax = 50;

absl::StatusOr<kv::Outcome> PutBackup(const storage::v1::PutBackup& command,
                                      kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> RemoveBackup(const storage::v1::RemoveBackup& command,
                                         kv::IndexedBatch* batch);
absl::Status QueryBackups(const std::string& after, uint32_t limit, const kv::Engine& engine,
                          storage::v1::MetaQueryResult* result);
// [T-91] Returns whether a running backup that has reported since that time covers the collection.
absl::StatusOr<bool> IsCoveredByBackup(const std::string& collection, uint64_t since_ms,
                                       const kv::IndexedBatch& batch);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_BACKUPS_H_
