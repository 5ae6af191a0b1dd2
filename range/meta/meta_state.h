// The state machine of the meta range. It holds the stores, the id allocator, the directory
// (meta_directory.h) and the collections (meta_collections.h).
//
// It applies MetaCommands and answers MetaQueries. range/README.md, "Meta range", lists the rows.
// It is deterministic, knows nothing of consensus and is not thread-safe.

#ifndef RASPUTIN_RANGE_META_META_STATE_H_
#define RASPUTIN_RANGE_META_META_STATE_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// Limits of one command or query, stated in its error.
inline constexpr uint32_t kRangeIdBlockMax = 1000;
inline constexpr uint32_t kMetaRowsMax = 1000;

// Writes the first state of a cluster.
absl::Status WriteFirstMetaState(const storage::v1::BootstrapRecord& record,
                                 kv::IndexedBatch* batch);

// `body` is an encoded MetaCommand. A refusal is an outcome; an error status (engine, undecodable
// committed command) stops the replica. `proposed_at_seconds` is the time in the command's version.
absl::StatusOr<kv::Outcome> ApplyMetaCommand(const absl::Cord& body, kv::IndexedBatch* batch,
                                             uint64_t proposed_at_seconds = 0);

// Advances every counter of the allocator, so that ids which lost members of the meta range gave
// out are not given out again.
absl::Status SkipIds(uint64_t count, kv::IndexedBatch* batch);

// Lists a store that only such members knew.
absl::Status EnterMissedStore(const type::v1::StoreDescriptor& store, kv::IndexedBatch* batch);

// `body` is an encoded MetaQuery. The response is an encoded MetaQueryResult.
absl::StatusOr<kv::Outcome> AnswerMetaQuery(const absl::Cord& body, const kv::Engine& engine);

// Returns 0 if the engine has no replica of the meta range.
absl::StatusOr<uint64_t> ReadClusterId(const kv::IndexedBatch& batch);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_META_META_STATE_H_
