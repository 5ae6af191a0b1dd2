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

bool KeepsLife(const TxnOperation& write) {
  return write.kind() == TxnOperation::KIND_ADD ||
         (write.kind() == TxnOperation::KIND_SET && write.keeps_expiry());
}

std::optional<int64_t> SumOf(absl::string_view digits, int64_t amount) {
  if (digits.size() >= kComputedRowBytesMax) return std::nullopt;
  int64_t sum = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), sum);
  if (error != std::errc() || end != digits.end() || __builtin_add_overflow(sum, amount, &sum))
    return std::nullopt;
  return sum;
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
  return SumOf(row->payload(), write.amount());
}

TxnOperation PlainSetOf(const TxnOperation& write, const storage::v1::TxnRow& seen) {
  TxnOperation set;
  set.set_kind(TxnOperation::KIND_SET);
  set.set_value(IsComputed(write) ? std::to_string(seen.number()) : write.value());
  set.set_expires(seen.expires());
  set.set_lease_id(seen.lease_id());
  if (seen.version() == 0) set.set_expires_after_ms(write.expires_after_ms());
  return set;
}

std::optional<bool> HoldsAfter(const storage::v1::TxnComparison& comparison,
                               const TxnOperation& write) {
  const bool exists = write.kind() != TxnOperation::KIND_DELETE;
  if (comparison.has_exists()) return exists == comparison.exists();
  if (comparison.has_version()) return exists ? std::nullopt : std::optional(false);
  if (!comparison.has_value() || IsComputed(write) || write.holds_answer()) return std::nullopt;
  return exists && comparison.value() == write.value();
}

}  // namespace rasputin::kv
