// See survey.h.

#include "kv/types/survey.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kv/changes/row_slice.h"
#include "kv/collection_type.h"
#include "kv/format/item_key.h"
#include "kv/history/row_reader.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "kv/object/object_rows.h"
#include "kv/types/table.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::kv {
namespace {

// A count takes about as long as a page of a scan.
constexpr int64_t kCountSteps = 2000;

// Returns the lowest name whose item lies behind a key that belongs to no item.
std::string NameAfter(absl::string_view key) {
  std::string name;
  for (size_t i = 0; i < key.size(); ++i) {
    const bool escapes = key[i] == '\0';
    if (escapes && (i + 1 == key.size() || key[i + 1] == '\0')) break;
    name.push_back(key[i]);
    if (escapes && key[++i] != '\xff') break;
  }
  return name;
}

// [C-12] Trimmed records that are held do not count, like other history. So the head of a partition
// stands for its records.
absl::StatusOr<uint64_t> CountLogRow(const RowSlice& row) {
  const LogRow kind =
      ParseLogPosition(ParseItemKey(UserKeyOf(row.key())).value_or(ItemKeyParts()).position).row;
  const uint64_t own = row.key().size() + row.value_size();
  if (kind != LogRow::kHead) return kind == LogRow::kBatches ? 0 : own;
  const auto head = DecodeLogHead(TakeRow(std::string(row.value())));
  if (!head.ok()) return head.status();
  return own + head->end().size_bytes() - head->oldest().size_bytes();
}

// The chunks of an object that has ended stay for its readers, and no user can delete them.
absl::Status CountEndedObject(const RowSlice& row, uint64_t now,
                              storage::v1::SurveyResult* result) {
  const absl::string_view position =
      ParseItemKey(UserKeyOf(row.key())).value_or(ItemKeyParts()).position;
  if (position.empty() || ObjectRowAt(position) != ObjectRow::kNote) return absl::OkStatus();
  const absl::StatusOr<storage::v1::ObjectNote> note = DecodeObjectNote(row.value());
  if (note.ok() && note->state() == storage::v1::ObjectNote::STATE_ENDING && note->ends() <= now)
    result->set_ended_bytes(result->ended_bytes() + note->head().size());
  return note.status();
}

// Expired rows stay while history is held, but count as little as other history does.
absl::Status Count(const RangeScope& scope, KeySpan span, const Engine& engine,
                   storage::v1::SurveyResult* result) {
  const bool is_log = TypeOf(scope).Owns(Operation::kLogAppend);
  const bool has_objects = TypeOf(scope).Owns(Operation::kObjectPut);
  const uint64_t now = std::max(scope.floor, scope.clock);
  int64_t steps = kCountSteps;
  RowSlice rows(engine, &span, &steps);
  for (; rows.Valid(); rows.Next()) {
    if (RowView row; DecodeRow(rows.value_head(), &row).ok() && row.expires != 0) {
      if (row.ExpiredAt(now)) continue;
      result->set_has_expiring(true);
    }
    const absl::StatusOr<uint64_t> bytes =
        is_log ? CountLogRow(rows) : rows.key().size() + rows.value_size();
    if (!bytes.ok()) return bytes.status();
    result->set_bytes(result->bytes() + *bytes);
    absl::Status status = has_objects ? CountEndedObject(rows, now, result) : absl::OkStatus();
    if (!status.ok()) return status;
  }
  const absl::StatusOr<bool> done = rows.Finish();
  if (done.ok() && !*done) result->set_key(std::string(UserKeyOf(span.begin)));
  return done.status();
}

}  // namespace

bool IsNeverSplit(int id) {
  const TypeEntry* entry = FindType(id);
  return entry != nullptr && entry->get().IsNeverSplit();
}

absl::StatusOr<std::string> NearestSplitKey(const RangeScope& scope, absl::string_view user_key,
                                            const IndexedBatch& rows) {
  if (scope.item_type == nullptr || user_key == scope.start) return std::string(user_key);
  if (scope.item_type->IsNeverSplit()) return std::string(scope.start);  // [E-17]
  const std::optional<ItemKeyParts> item = ParseItemKey(user_key);
  if (!item.has_value()) return ItemKey(NameAfter(user_key));
  if (item->position.empty()) return std::string(user_key);
  const absl::StatusOr<std::string> position =
      scope.item_type->SplitPosition(scope, item->name, item->position, rows);
  if (!position.ok()) return position.status();
  return ItemKey(item->name, *position);
}

absl::StatusOr<Outcome> Survey(const RangeScope& scope, const absl::Cord& request, Engine* engine) {
  storage::v1::SurveyRead read;
  if (!read.ParseFromString(std::string(request)) || read.key() < scope.start ||
      (!scope.end.empty() && read.key() >= scope.end)) {
    return Outcome{OutcomeCode::kInvalidArgument, {}, "the survey of a range is malformed"};
  }
  storage::v1::SurveyResult result;
  result.set_floor(scope.floor);
  const KeySpan span = DataSpan(scope.collection_id, read.key(), scope.end);
  if (read.split_key()) {
    absl::StatusOr<std::string> key = NearestSplitKey(scope, read.key(), IndexedBatch(engine));
    if (!key.ok()) return key.status();
    result.set_key(*std::move(key));
  } else if (const auto counted = TypeOf(scope).CountedBytes(scope, *engine); !counted.ok()) {
    return counted.status();
  } else if (const std::optional<uint64_t> bytes = *counted) {
    result.set_bytes(*bytes);
  } else if (read.count()) {
    if (absl::Status status = Count(scope, span, *engine, &result); !status.ok()) return status;
  } else {
    result.set_bytes(engine->ApproximateBytes(span.begin, span.end));
  }
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
}

}  // namespace rasputin::kv
