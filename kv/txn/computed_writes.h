// Adds [T-65], appends [T-66] and sets that keep an expiry: the writes whose effect follows from
// the row that they find.
//
// The functions are pure. An error status means damage [H-18].

#ifndef RASPUTIN_KV_TXN_COMPUTED_WRITES_H_
#define RASPUTIN_KV_TXN_COMPUTED_WRITES_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/history/row_reader.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

// A counter or a head has fewer bytes than this.
inline constexpr uint64_t kComputedRowBytesMax = 256;

// Returns true for an add and an append, whose results show a number.
bool IsComputed(const storage::v1::TxnOperation& write);
// Returns true if the write keeps the expiry and the client lease of the row that it finds.
bool KeepsLife(const storage::v1::TxnOperation& write);

// Returns nullopt if `digits` is no number, or if the sum overflows.
std::optional<int64_t> SumOf(absl::string_view digits, int64_t amount);

// Returns the sum of an add or the first offset of an append, or nullopt if the add must fail.
absl::StatusOr<std::optional<int64_t>> ComputeNumber(const storage::v1::TxnOperation& write,
                                                     const std::optional<OwnedRow>& row);

// Returns the set that a write with KeepsLife amounts to after it has seen this row. A lock keeps
// that set, because the row may expire and be swept before the resolve.
storage::v1::TxnOperation PlainSetOf(const storage::v1::TxnOperation& write,
                                     const storage::v1::TxnRow& seen);

// Returns whether the comparison holds after `write`, or nullopt if the write alone does not tell.
// It ignores `negated`.
std::optional<bool> HoldsAfter(const storage::v1::TxnComparison& comparison,
                               const storage::v1::TxnOperation& write);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_COMPUTED_WRITES_H_
