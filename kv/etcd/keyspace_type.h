// The collection type that holds a keyspace of etcd. kv/etcd/README.md has its rules and formats.
//
// api/rasputin/storage/v1/keyspace.proto defines the bodies. A refusal that etcd knows is a field
// of a successful result, so that a repeat gets it too. All functions are deterministic, and an
// error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_TYPE_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_TYPE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/collection_type.h"
#include "kv/etcd/skipped_revisions.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

const CollectionType& KeyspaceType();

absl::StatusOr<storage::v1::KeyspaceState> ReadKeyspaceState(const RangeScope& scope,
                                                             const Engine& engine);
// Returns nullopt if the lease does not exist.
absl::StatusOr<std::optional<storage::v1::KeyspaceLease>> ReadKeyspaceLease(const RangeScope& scope,
                                                                            int64_t id,
                                                                            const Engine& engine);
// Returns at most `count_max` leases from the id `from` on. Ids are ordered as unsigned numbers.
absl::StatusOr<std::vector<storage::v1::KeyspaceLease>> ListKeyspaceLeases(const RangeScope& scope,
                                                                           uint64_t from,
                                                                           size_t count_max,
                                                                           const Engine& engine);
// [E-16] Adds `count` to the revision, and moves the compacted and the swept one there. It also
// raises the term to `unix_ms` [E-20]. The state row gets the scope's floor as its version.
absl::Status SkipKeyspaceRevisions(const RangeScope& scope, uint64_t count, uint64_t unix_ms,
                                   IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_TYPE_H_
