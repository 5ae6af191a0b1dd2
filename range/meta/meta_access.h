// Applies the commands that change users, roles, tokens and refused keys.
//
// It checks what depends on other entries. The front end has checked the form of the entry, and
// whether the caller may make the change. range/README.md, "Permissions", explains why repeated and
// late commands do no harm. The code is deterministic and not thread-safe.

#ifndef RASPUTIN_RANGE_META_META_ACCESS_H_
#define RASPUTIN_RANGE_META_META_ACCESS_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/access.pb.h"

namespace rasputin::range::meta {

inline constexpr size_t kTokensPerUserMax = 1000;
// Every node holds all entries in memory. A user or a token takes about 100 bytes.
inline constexpr uint64_t kAccessBytesMax = 32 << 20;
// An expired token stays this long, so that its holder can be told the reason for the refusal.
inline constexpr uint64_t kExpiredTokenSeconds = 24 * 3600;

// Below cluster version 2 it changes no row. `proposed_at_seconds` is the leader's time.
absl::StatusOr<kv::Outcome> ApplyAccess(const storage::v1::AccessCommand& command,
                                        uint64_t proposed_at_seconds, kv::IndexedBatch* batch);

// A page ends after `limit` entries, or earlier if they are large.
absl::Status QueryAccess(const storage::v1::AccessQuery& query, uint32_t limit,
                         const kv::Engine& engine, storage::v1::AccessPage* page);

// Makes all nodes read the permissions anew, after a recovery that may have lost changes.
absl::Status SkipAccessRevisions(uint64_t count, kv::IndexedBatch* batch);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_ACCESS_H_
