// Reads and changes the rows of client leases, their attachments, and the keys that name them.
//
// The functions are deterministic, and are not responsible for time (range/client_leases). They
// never wait for a lock: a locked row is left out and reported, so that it does not hold up the
// other leases of a request. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_CLIENT_LEASES_LEASE_ROWS_H_
#define RASPUTIN_KV_CLIENT_LEASES_LEASE_ROWS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::kv {

struct StoredClientLease {
  storage::v1::ClientLease lease;
  uint64_t version = 0;
};

// Writes the row of a new lease, or reserves kClientLeaseIdBlock ids. `version` is the command's.
absl::Status GrantClientLease(const RangeScope& scope, uint64_t version,
                              const storage::v1::ClientLeaseGrant& grant, IndexedBatch* edits,
                              storage::v1::ClientLeaseResult* result);
// Takes one step of the end of leases. The caller has checked the leadership.
absl::Status EndClientLeases(const RangeScope& scope, uint64_t version,
                             const storage::v1::ClientLeaseEnd& end, IndexedBatch* edits,
                             storage::v1::ClientLeaseResult* result);

absl::StatusOr<std::optional<StoredClientLease>> ReadClientLease(const RangeScope& scope,
                                                                 uint64_t lease_id,
                                                                 const Engine& engine);
// Visits a bounded number of leases from the key `start` on, without reading all attachments.
// Returns the key at which to go on, or nullopt at the end of the range.
absl::StatusOr<std::optional<std::string>> ScanClientLeases(
    const RangeScope& scope, absl::string_view start, const Engine& engine,
    absl::FunctionRef<void(uint64_t lease_id, const storage::v1::ClientLease&)> visit);
// Lists one page of attachments. It includes those that a transaction is about to write, with
// kVersionOfNoRow, because that transaction may be acknowledged already.
absl::Status ListAttachments(const RangeScope& scope, const storage::v1::ClientLeaseRead& read,
                             const Engine& engine, storage::v1::ClientLeaseResult* result);
// Finds out which keys of a user's range name their lease.
absl::Status CheckLeasedKeys(const RangeScope& scope, const storage::v1::ClientLeaseRead& read,
                             const Engine& engine, storage::v1::ClientLeaseResult* result);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_CLIENT_LEASES_LEASE_ROWS_H_
