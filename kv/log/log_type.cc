// See log_type.h.

#include "kv/log/log_type.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/log/log_commands.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_reads.h"
#include "kv/log/log_rows.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"

namespace rasputin::kv {
namespace {

using log::v1::Event;
using storage::v1::LogRead;

// An append of this size counts as a piece [C-8].
constexpr uint64_t kPieceBytesMin = 32 << 10;

// [C-9] Returns the first offset of the row that holds `offset`, or the end if that is lower. A
// split beyond the end would leave the keys of the next appends outside of the head's range.
absl::StatusOr<uint64_t> SplitOffset(const RangeScope& scope, const std::string& partition,
                                     uint64_t offset, const IndexedBatch& rows) {
  const uint64_t range_end = LogRangeEnd(scope, partition);
  if (range_end == kLogTailOffset) {
    const auto head = DecodeLogHead(ReadRow(scope, LogHeadKey(partition), scope.floor, rows));
    if (!head.ok()) return head.status();
    if (offset >= head->end().offset()) return head->end().offset();
  }
  const std::string prefix = DataKey(scope.collection_id, partition);
  absl::StatusOr<LogRowSummary> row = LogRowSummary{offset};
  absl::Status status =
      rows.ForEachHeadWhile(LogOffsetKey(prefix, offset), LogOffsetKey(prefix, range_end),
                            [&](absl::string_view, absl::string_view head, uint64_t) {
                              row = DecodeLogSummary(head);
                              return false;
                            });
  status.Update(row.status());
  if (!status.ok()) return status;
  return row->first_offset < offset ? row->first_offset : offset;
}

absl::Status ListAppends(const LogKeyParts& key, const RowView& row,
                         CollectionType::ChangeVisitor visit) {
  const absl::string_view bytes = absl::ClippedSubstr(row.payload, LogRowSummary::kBytes);
  const absl::StatusOr<std::vector<LogBatch>> batches =
      ListLogBatches(absl::MakeCordFromExternal(bytes, [] {}), key.offset);
  if (!batches.ok()) return batches.status();
  const std::string partition = LogPartitionKey(key.stream, key.partition);
  for (const LogBatch& batch : *batches) {
    std::string event;
    AppendNumberField(Event::kPartitionFieldNumber, key.partition, &event);
    AppendBytesField(Event::kBatchFieldNumber,
                     bytes.substr(batch.message.offset, batch.message.size), &event);
    visit(LogOffsetKey(partition, batch.end_offset - 1), batch.version, std::move(event));
  }
  return absl::OkStatus();
}

class Log final : public CollectionType {
 public:
  bool Owns(Operation operation) const override { return FamilyOf(operation) == Family::kLog; }

  absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                                IndexedBatch* batch) const override {
    if (command.operation == Operation::kLogAppend) return ApplyLogAppend(scope, command, batch);
    return ApplyLogTrim(scope, command, batch);
  }

  Growth GrowthOf(Operation operation, const absl::Cord& body) const override {
    if (operation != Operation::kLogAppend) return Growth::kNone;
    return body.size() >= kPieceBytesMin ? Growth::kBlobs : Growth::kRows;
  }

  std::optional<LeaderOnlyAck> AckLeaderOnly(const RangeScope& scope, const Command& command,
                                             const Engine&) const override {
    return AckLogAppendLeaderOnly(scope, command);
  }

  ReadPlan PlanRead(Operation, const absl::Cord& body) const override {
    LogRead read;
    if (!read.ParseFromString(std::string(body))) return {};
    return {read.at(), read.staleness_max_ms(), read.at_least_version(), read.any_state()};
  }

  absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation, const absl::Cord& body,
                               const Engine& engine) const override {
    LogRead read;
    if (!read.ParseFromString(std::string(body))) return RefuseMalformedLogRequest();
    return ReadLog(scope, read, engine);
  }

  // The load of appends lies at the head, so a key in the tail gives a split between partitions.
  absl::StatusOr<std::string> SplitPosition(const RangeScope& scope, absl::string_view name,
                                            absl::string_view position,
                                            const IndexedBatch& rows) const override {
    const LogKeyParts wanted = ParseLogPosition(position);
    const std::string partition = LogPartitionKey(name, wanted.partition);
    absl::StatusOr<uint64_t> offset = uint64_t{0};
    if (wanted.offset != kLogTailOffset && HasLogOffset(scope, partition, wanted.offset)) {
      offset = SplitOffset(scope, partition, wanted.offset, rows);
    }
    if (!offset.ok()) return offset.status();
    if (wanted.partition == 0 && *offset == 0) return std::string();
    return LogOffsetKey(partition, *offset).substr(partition.size() - kLogPartitionBytes);
  }

  RowRole RoleOf(absl::string_view position) const override {
    const LogRow row = ParseLogPosition(position).row;
    if (row == LogRow::kBatches) return RowRole::kWrittenOnce;
    const bool is_reported =
        row == LogRow::kPosition || row == LogRow::kBaseline || row == LogRow::kTrimNotice;
    return is_reported ? RowRole::kChanging : RowRole::kHidden;
  }

  absl::Status ListChanges(absl::string_view user_key, const RowView& row,
                           ChangeVisitor visit) const override {
    const LogKeyParts key = ParseLogKey(user_key).value_or(LogKeyParts());
    if (key.row == LogRow::kBatches) return ListAppends(key, row, visit);
    Event event;
    event.set_partition(key.partition);
    if (key.row == LogRow::kTrimNotice) {
      event.set_oldest_offset(DecodeLogOffset(row.payload));
    } else if (key.row == LogRow::kBaseline) {
      event.mutable_baseline()->set_partition(key.partition);
      event.mutable_baseline()->set_group(std::string(key.group));
      event.mutable_baseline()->set_offset(DecodeLogOffset(row.payload));
    } else {
      event.mutable_position()->set_partition(key.partition);
      event.mutable_position()->set_group(std::string(key.group));
      event.mutable_position()->set_next_offset(DecodeLogOffset(row.payload));
    }
    visit(user_key, row.version, event.SerializeAsString());
    return absl::OkStatus();
  }
};

}  // namespace

const CollectionType& LogType() {
  static const Log type;
  return type;
}

}  // namespace rasputin::kv
