// The directory within the meta range: descriptors by id and by end key, and the feed of its
// changes.
//
// Descriptors arrive late, twice and in any order. The rows converge to the newest ones and
// never overlap. Collections and stores only enter their changes into the feed. The functions are
// deterministic.
//
// range/README.md, "Directory", explains why the rows converge.

#ifndef RASPUTIN_RANGE_META_META_DIRECTORY_H_
#define RASPUTIN_RANGE_META_META_DIRECTORY_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {

// The feed remembers this many absorbed ranges. A reader that is further behind reads everything.
inline constexpr uint64_t kGoneRangesKept = 1000;

// Writes a descriptor, unless the directory has the same or an overlapping range at the same or a
// higher generation. Older ranges lose the overlapping keys. One that loses its start key was
// absorbed and is deleted.
absl::Status PutRange(const RangeDescriptor& descriptor, kv::IndexedBatch* batch);

// Returns the highest `lost_at` among the collection's ranges, or 0.
absl::StatusOr<uint64_t> LoadLostAt(uint64_t collection_id, const kv::IndexedBatch& batch);

// Enters into the feed that a collection or a store was written or removed.
absl::Status NoteCollection(uint64_t collection_id, kv::IndexedBatch* batch);
absl::Status NoteStore(uint64_t store_id, kv::IndexedBatch* batch);

// Returns the number of the collection's newest change, or 0 if that is older than the feed.
absl::StatusOr<uint64_t> LoadChangeOfCollection(uint64_t id, const kv::IndexedBatch& batch);

// Advances the change number and makes all readers start over. This follows a recovery of the meta
// range from a member that may lack changes which nodes have read [H-14].
absl::Status SkipChanges(uint64_t count, kv::IndexedBatch* batch);

// Answers MetaQuery.ranges_from with at most `limit` ranges that end after `key`, in key order.
absl::Status ReadRangesFrom(absl::string_view key, uint32_t limit, const kv::Engine& engine,
                            storage::v1::MetaQueryResult* result);
// Answers MetaQuery.changes_after with at most `limit` changes, and sets `more` if others follow.
absl::Status ReadChanges(uint64_t after, uint32_t limit, const kv::Engine& engine,
                         storage::v1::MetaQueryResult* result);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_DIRECTORY_H_
