// See session_rows.h.

#include "kv/range_state/session_rows.h"

#include <glog/logging.h>

#include <optional>

#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/range_state/session_client.h"

namespace rasputin::kv {
namespace {

constexpr char kSessionFormat = 1;
constexpr char kFingerprintedSlotFormat = 2;
constexpr size_t kSlotHeadBytes = 2 + 8;

absl::Status CheckSessionRow(absl::string_view row, size_t size_min, absl::string_view what) {
  if (row.size() >= size_min && row[0] == kSessionFormat) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("a ", what, " row has ", row.size(), " bytes and format ",
                   row.empty() ? 0 : static_cast<uint8_t>(row[0]),
                   "; this program cannot read that: it is older, or the data is damaged"));
}

std::string NumberedKey(uint64_t range_id, uint8_t kind, uint64_t number) {
  std::string key = RangeRowKey(range_id, kind);
  AppendFixed64(number, &key);
  return key;
}

std::string KeyOfSlot(uint64_t range_id, uint64_t client_id, uint64_t slot) {
  std::string key = NumberedKey(range_id, kSessionOutcomeRow, client_id);
  key.push_back(static_cast<char>(slot >> 8));
  key.push_back(static_cast<char>(slot));
  return key;
}

}  // namespace

KeySpan SessionSpan(uint64_t range_id) {
  return {RangeRowKey(range_id, kSessionRowsBegin), RangeRowKey(range_id, kSessionRowsEnd)};
}

KeySpan SessionSpan(uint64_t range_id, uint8_t row_kind) {
  return {RangeRowKey(range_id, row_kind), RangeRowKey(range_id, row_kind + 1)};
}

std::string SessionClientKey(uint64_t range_id, uint64_t client_id) {
  return NumberedKey(range_id, kSessionClientRow, client_id);
}

std::string SessionSlotKey(uint64_t range_id, uint64_t client_id, uint64_t sequence) {
  return KeyOfSlot(range_id, client_id, sequence % kSessionSlots);
}

std::string SessionValueSlotKey(uint64_t range_id, uint64_t client_id, uint64_t sequence) {
  return KeyOfSlot(range_id, client_id, kSessionSlots + sequence % kSessionValueSlots);
}

KeySpan SessionSlotSpan(uint64_t range_id, uint64_t client_id) {
  const std::string begin = NumberedKey(range_id, kSessionOutcomeRow, client_id);
  return {begin, begin + "\xff\xff\xff"};
}

absl::StatusOr<SessionSlot> SessionSlot::Decode(absl::string_view row) {
  if (row.size() >= kSlotHeadBytes + kFingerprintBytes && row[0] == kFingerprintedSlotFormat) {
    return SessionSlot{
        static_cast<Operation>(row[1]), ReadFixed64(row.substr(2)),
        row.substr(kSlotHeadBytes + kFingerprintBytes),
        static_cast<uint32_t>(api::ReadBigEndian(row.substr(kSlotHeadBytes, kFingerprintBytes)))};
  }
  const absl::Status status = CheckSessionRow(row, kSlotHeadBytes, "session outcome");
  if (!status.ok()) return status;
  return SessionSlot{static_cast<Operation>(row[1]), ReadFixed64(row.substr(2)),
                     row.substr(kSlotHeadBytes)};
}

std::string SessionSlot::Encode() const {
  std::string row;
  row.reserve(kSlotHeadBytes + kFingerprintBytes + outcome.size());
  row.push_back(fingerprint == 0 ? kSessionFormat : kFingerprintedSlotFormat);
  row.push_back(static_cast<char>(kind));
  AppendFixed64(sequence, &row);
  if (fingerprint != 0) row += api::BigEndian(fingerprint, kFingerprintBytes);
  row.append(outcome.data(), outcome.size());
  return row;
}

std::string SessionQueue::KeyOf(uint64_t range_id) {
  return RangeRowKey(range_id, kSessionQueueRow);
}

std::string SessionQueue::EntryKey(uint64_t number) const {
  return NumberedKey(range_id, kSessionQueueEntryRow, number);
}

absl::StatusOr<SessionQueue> SessionQueue::Read(uint64_t range_id, const IndexedBatch& batch) {
  SessionQueue queue{range_id};
  const absl::StatusOr<std::optional<std::string>> row = batch.Get(KeyOf(range_id));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return queue;
  const absl::string_view bytes = **row;
  const absl::Status status = CheckSessionRow(bytes, 25, "session queue");
  if (!status.ok()) return status;
  queue.front = ReadFixed64(bytes.substr(1));
  queue.back = ReadFixed64(bytes.substr(9));
  queue.due_ms = ReadFixed64(bytes.substr(17));
  if (bytes.size() >= 33) queue.rewound_at_ms = ReadFixed64(bytes.substr(25));
  if (queue.front > queue.back)
    return absl::DataLossError("the session queue ends before it begins");
  return queue;
}

std::string SessionQueue::Encode() const {
  std::string row(1, kSessionFormat);
  AppendFixed64(front, &row);
  AppendFixed64(back, &row);
  AppendFixed64(due_ms, &row);
  if (rewound_at_ms != 0) AppendFixed64(rewound_at_ms, &row);
  return row;
}

std::string SessionQueue::EncodeEntry(uint64_t client_id, uint64_t due) {
  std::string row(1, kSessionFormat);
  AppendFixed64(client_id, &row);
  AppendFixed64(due, &row);
  return row;
}

absl::StatusOr<std::pair<uint64_t, uint64_t>> SessionQueue::ReadFront(
    const IndexedBatch& batch) const {
  CHECK_LT(front, back);
  const absl::StatusOr<std::optional<std::string>> row = batch.Get(EntryKey(front));
  if (!row.ok()) return row.status();
  const absl::string_view bytes = row->has_value() ? absl::string_view(**row) : "";
  const absl::Status status = CheckSessionRow(bytes, 17, "session queue entry");
  if (!status.ok()) return status;
  return std::pair(ReadFixed64(bytes.substr(1)), ReadFixed64(bytes.substr(9)));
}

absl::StatusOr<uint64_t> SessionQueue::Pop(IndexedBatch* batch) {
  const auto taken = ReadFront(*batch);
  if (!taken.ok()) return taken.status();
  batch->Delete(EntryKey(front));
  if (++front < back) {
    const auto next = ReadFront(*batch);
    if (!next.ok()) return next.status();
    due_ms = next->second;
  }
  return taken->first;
}

}  // namespace rasputin::kv
