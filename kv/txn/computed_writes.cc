// See computed_writes.h.

#include "kv/txn/computed_writes.h"

#include <charconv>
#include <string>
#include <system_error>

#include "absl/strings/string_view.h"
#include "kv/log/log_rows.h"

namespace rasputin::kv {

using storage::v1::TxnOperation;

bool IsComputed(const TxnOperation& write) {
  return write.kind() == TxnOperation::KIND_ADD || write.kind() == TxnOperation::KIND_APPEND;
}

absl::StatusOr<std::optional<int64_t>> ComputeNumber(const TxnOperation& write,
                                                     const std::optional<OwnedRow>& row) {
  using Number = std::optional<int64_t>;
  if (write.kind() == TxnOperation::KIND_APPEND) {
    const auto head = DecodeLogHead(row.has_value() ? row->payload() : absl::string_view());
    if (!head.ok()) return head.status();
    return Number(static_cast<int64_t>(head->end().offset()));
  }
  if (!row.has_value()) return Number(write.amount());
  if (row->payload_size() >= kComputedRowBytesMax) return Number();
  const absl::string_view digits = row->payload();
  int64_t sum = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), sum);
  if (error != std::errc() || end != digits.end()) return Number();
  return __builtin_add_overflow(sum, write.amount(), &sum) ? Number() : Number(sum);
}

TxnOperation SetOfAdd(const TxnOperation& add, const storage::v1::TxnRow& seen) {
  TxnOperation set;
  set.set_kind(TxnOperation::KIND_SET);
  set.set_value(std::to_string(seen.number()));
  set.set_expires(seen.expires());
  set.set_lease_id(seen.lease_id());
  if (seen.version() == 0) set.set_expires_after_ms(add.expires_after_ms());
  return set;
}

}  // namespace rasputin::kv
