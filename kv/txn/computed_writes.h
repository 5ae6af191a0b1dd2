// Adds [T-65] and appends [T-66], the writes whose effect follows from the row that they find.
//
// The functions are pure. An error status means damage [H-18].

#ifndef RASPUTIN_KV_TXN_COMPUTED_WRITES_H_
#define RASPUTIN_KV_TXN_COMPUTED_WRITES_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "kv/history/row_reader.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

// A counter or a head has fewer bytes than this.
inline constexpr uint64_t kComputedRowBytesMax = 256;

bool IsComputed(const storage::v1::TxnOperation& write);

// Returns the sum of an add or the first offset of an append, or nullopt if the add must fail.
absl::StatusOr<std::optional<int64_t>> ComputeNumber(const storage::v1::TxnOperation& write,
                                                     const std::optional<OwnedRow>& row);

// Returns the set that an add amounts to after it has seen this row. A lock keeps that set, because
// the row may expire and be swept before the resolve.
storage::v1::TxnOperation SetOfAdd(const storage::v1::TxnOperation& add,
                                   const storage::v1::TxnRow& seen);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_COMPUTED_WRITES_H_
