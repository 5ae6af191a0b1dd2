// See range_rewind.h.

#include "kv/types/range_rewind.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/rewind.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "kv/log/log_type.h"
#include "kv/object/object_rows.h"
#include "kv/object/object_type.h"
#include "kv/range_state/session_transfer.h"

namespace rasputin::kv {
namespace {

// Records from the future get the time of the rewind, so times still grow along the partition.
absl::Status RewindBatches(uint64_t last_offset, const Rewind& rewind, std::string* payload) {
  const uint64_t now_ms = rewind.to >> 16;
  std::string row = EncodeRowHeader({}, 0) + payload->substr(0, LogRowSummary::kBytes);
  absl::StatusOr<LogRowSummary> summary = DecodeLogSummary(row);
  if (!summary.ok()) return summary.status();
  summary->first_time_ms = std::min(summary->first_time_ms, now_ms);
  summary->last_time_ms = std::min(summary->last_time_ms, now_ms);
  SealLogRow(rewind.to, *summary, &row);
  const absl::Cord batches(absl::string_view(*payload).substr(LogRowSummary::kBytes));
  const absl::StatusOr<std::vector<LogBatch>> list = ListLogBatches(batches, last_offset);
  if (!list.ok()) return list.status();
  const CordBytes bytes(batches);
  for (LogBatch batch : *list) {
    std::string records;
    for (WireReader fields = WireReader(batches).At(batch.message); fields.Next();) {
      if (fields.type() != WireType::kBytes) continue;
      AppendBytesHeader(fields.field(), fields.span().size, &records);
      bytes.AppendTo(fields.span(), &records);
    }
    batch.version = std::min(batch.version, rewind.to);
    batch.time_ms = std::min(batch.time_ms, now_ms);
    BeginLogBatch(batch, records.size(), &row);
    row += records;
  }
  *payload = row.substr(kRowHeaderBytes);
  return absl::OkStatus();
}

absl::Status RewindLogRow(absl::string_view user_key, const Rewind& rewind, std::string* payload) {
  const LogKeyParts key = ParseLogKey(user_key).value_or(LogKeyParts());
  if (key.row == LogRow::kBatches) return RewindBatches(key.offset, rewind, payload);
  if (key.row != LogRow::kHead) return absl::OkStatus();
  absl::StatusOr<storage::v1::LogHead> head = DecodeLogHead(absl::string_view(*payload));
  if (!head.ok()) return head.status();
  for (storage::v1::LogPoint* point : {head->mutable_oldest(), head->mutable_end()})
    point->set_time_ms(std::min(point->time_ms(), rewind.to >> 16));
  *payload = head->SerializeAsString();
  return absl::OkStatus();
}

bool IsObjectRow(absl::string_view user_key, ObjectRow kind) {
  const std::optional<ItemKeyParts> item = ParseItemKey(user_key);
  return item.has_value() && !item->position.empty() && ObjectRowAt(item->position) == kind;
}

// Pieces keep their versions, and so does `newest_piece`. They may lie in other ranges, and a piece
// above that version would be lost to its readers.
void RewindUpload(const Rewind& rewind, storage::v1::ObjectHead* head) {
  if (head->has_upload()) head->mutable_upload()->set_until(rewind.End(head->upload().until()));
}

absl::Status RewindObjectRow(absl::string_view user_key, const Rewind& rewind,
                             std::string* payload) {
  if (IsObjectRow(user_key, ObjectRow::kHead)) {
    absl::StatusOr<storage::v1::ObjectHead> head = DecodeObjectHead(*payload);
    if (!head.ok()) return head.status();
    RewindUpload(rewind, &*head);
    *payload = head->SerializeAsString();
  } else if (IsObjectRow(user_key, ObjectRow::kNote)) {
    storage::v1::ObjectNote note;
    if (!note.ParseFromString(*payload)) return DamagedObjectRow();
    RewindUpload(rewind, note.mutable_head());
    note.set_ends(rewind.End(note.ends()));
    note.set_expires(rewind.End(note.expires()));
    *payload = note.SerializeAsString();
  }
  return absl::OkStatus();
}

}  // namespace

SlicedWork RewindRange(const RangeScope& scope, uint64_t version) {
  const Rewind rewind{scope.floor, version};
  const bool has_objects = scope.item_type == &ObjectType();
  const bool has_logs = scope.item_type == &LogType();
  const auto is_piece = [has_objects](absl::string_view user_key) {
    return has_objects && IsObjectRow(user_key, ObjectRow::kChunk);
  };
  const auto rewind_payload = [=](absl::string_view user_key, std::string* payload) {
    if (has_objects) return RewindObjectRow(user_key, rewind, payload);
    if (has_logs) return RewindLogRow(user_key, rewind, payload);
    return absl::OkStatus();
  };
  SlicedWork work = RewindSessions(scope.range_id, version);
  RewindRows(scope, rewind, is_piece, rewind_payload, &work);
  return work;
}

}  // namespace rasputin::kv
