// See log_commands.h.

#include "kv/log/log_commands.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "kv/collection_type.h"
#include "kv/format/fingerprint.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/change_sink.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/locks/lock_table.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "kv/range_state/apply_once.h"
#include "kv/range_state/session_table.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"

namespace rasputin::kv {
namespace {

using log::v1::AppendResponse;
using storage::v1::LogAppend;
using storage::v1::LogAppendCommand;
using storage::v1::LogHead;
using storage::v1::LogPoint;
using storage::v1::LogResult;
using storage::v1::LogTrimCommand;

// A row is small below this part of `pack_bytes`. By default that is where blob files begin.
constexpr uint64_t kSmallRowDivisor = 8;
// A range deletion slows all reads a little, so a pack of few rows deletes them singly.
constexpr size_t kSingleDeletionsMax = 64;
constexpr size_t kBatchHeadBytesMax = 40;

// See storage.v1.LogAppend. Its records stay in the command.
struct Append {
  RequestId id;
  uint64_t expected_successor = 0;
  uint64_t time_ms = 0;
  uint64_t count = 0;
  ByteSpan records;
};

struct Appends {
  std::string partition_key;
  uint64_t pack_bytes = 0;
  absl::InlinedVector<Append, 1> list;
};

bool ParseAppend(WireReader fields, Append* append) {
  while (fields.Next()) {
    const uint32_t field = fields.field();
    if ((field == LogAppend::kRecordsFieldNumber) != (fields.type() == WireType::kBytes))
      return false;
    if (field == LogAppend::kClientIdFieldNumber) append->id.client_id = fields.number();
    if (field == LogAppend::kSequenceFieldNumber) append->id.sequence = fields.number();
    if (field == LogAppend::kAckedBelowFieldNumber) append->id.acked_below = fields.number();
    if (field == LogAppend::kIssuedAtMsFieldNumber) append->id.issued_at_ms = fields.number();
    if (field == LogAppend::kExpectedSuccessorFieldNumber)
      append->expected_successor = fields.number();
    if (field == LogAppend::kTimeMsFieldNumber) append->time_ms = fields.number();
    if (field == LogAppend::kCountFieldNumber) append->count = fields.number();
    if (field == LogAppend::kRecordsFieldNumber) append->records = fields.span();
  }
  return fields.ok() && append->count > 0 && append->count <= append->records.size;
}

bool ParseAppends(const absl::Cord& body, Appends* appends) {
  WireReader fields(body);
  while (fields.Next()) {
    if (fields.field() == LogAppendCommand::kPackBytesFieldNumber) {
      if (fields.type() == WireType::kBytes) return false;
      appends->pack_bytes = fields.number();
    } else if (fields.type() != WireType::kBytes) {
      return false;
    } else if (fields.field() == LogAppendCommand::kPartitionKeyFieldNumber) {
      CordBytes(body).AppendTo(fields.span(), &appends->partition_key);
    } else if (!ParseAppend(fields.Message(), &appends->list.emplace_back())) {
      return false;
    }
  }
  return fields.ok() && !appends->list.empty();
}

// [T-66] The transaction was promised the next offsets, and its version may lie below the
// command's.
bool IsHeadLocked(const RangeScope& scope, absl::string_view head_key) {
  return scope.locks != nullptr && scope.locks->BlocksWrite(head_key) != nullptr;
}

// Makes one row of the appends of a command [C-10].
class Appender {
 public:
  Appender(const RangeScope& scope, const Command& command, const Appends& appends,
           size_t record_bytes, LogHead* head, IndexedBatch* edits)
      : scope_(scope),
        version_(command.version),
        fingerprinted_(command.fingerprinted),
        body_(command.body),
        appends_(appends),
        head_(head),
        edits_(edits),
        sessions_(scope, command.version, edits) {
    summary_.first_offset = head->end().offset();
    summary_.bytes_before = head->end().size_bytes();
    row_.reserve(kLogBatchesAt + record_bytes + appends.list.size() * kBatchHeadBytesMax);
    row_.resize(kLogBatchesAt);
  }

  bool empty() const { return row_.size() == kLogBatchesAt; }

  // [H-26] The time is left out, because a caller may take it anew for a repeat.
  uint32_t FingerprintOf(const Append& append) const {
    if (!fingerprinted_) return 0;
    return Fingerprint()
        .Add(appends_.partition_key)
        .Add(append.expected_successor)
        .Add(body_, append.records)
        .value();
  }

  // Returns the encoded response, which is valid until the next call.
  const std::string& Add(const Append& append) {
    LogPoint& end = *head_->mutable_end();
    const bool holds =
        append.expected_successor == 0 || append.expected_successor == end.offset() + 1;
    response_.clear();
    AppendNumberField(AppendResponse::kSuccessFieldNumber, holds ? 1 : 0, &response_);
    AppendNumberField(AppendResponse::kFirstOffsetFieldNumber, end.offset(), &response_);
    AppendNumberField(AppendResponse::kVersionFieldNumber, version_, &response_);
    if (!holds) return response_;
    // A time in the future would keep all later records from expiring.
    const uint64_t now_ms = (version_ >> 16) + sessions_.LeadMs();
    end.set_time_ms(
        std::max(end.time_ms(), append.time_ms == 0 ? now_ms : std::min(append.time_ms, now_ms)));
    if (empty()) summary_.first_time_ms = end.time_ms();
    if (head_->oldest().offset() == end.offset()) *head_->mutable_oldest() = end;
    CHECK(append.count > 0 && end.time_ms() >= summary_.first_time_ms) << "[C-10]";
    BeginLogBatch({end.offset(), version_, end.time_ms()}, append.records.size, &row_);
    body_.AppendTo(append.records, &row_);
    end.set_offset(end.offset() + append.count);
    end.set_size_bytes(summary_.bytes_before + row_.size() - kLogBatchesAt);
    return response_;
  }

  // Adds each append unless it is a repeat, and returns a LogAppendResults.
  absl::StatusOr<Outcome> AddAll() {
    sessions_.DeferSaving();
    std::string results;
    const auto answer = [&results](absl::string_view response) {
      AppendBytesHeader(storage::v1::LogAppendResults::kResponsesFieldNumber, response.size(),
                        &results);
      results.append(response.data(), response.size());
    };
    for (const Append& append : appends_.list) {
      if (append.id.client_id == 0) {
        answer(Add(append));
        continue;
      }
      const uint32_t fingerprint = FingerprintOf(append);
      absl::StatusOr<std::optional<Outcome>> known = FindAnswer(append.id, fingerprint);
      if (!known.ok()) return known.status();
      if (known->has_value()) {
        answer((*known)->response.Flatten());
      } else {
        answer(Add(append));
        sessions_.Remember(append.id.sequence, Operation::kLogAppend, response_, fingerprint);
      }
    }
    sessions_.Save();
    return Outcome{OutcomeCode::kOk, absl::Cord(std::move(results)), ""};
  }

  // The row must not be empty.
  absl::Status WriteRow() {
    CHECK(!empty() && head_->end().offset() != summary_.first_offset) << "[C-10] a row has records";
    CHECK_EQ(head_->end().size_bytes() - summary_.bytes_before, row_.size() - kLogBatchesAt);
    summary_.last_time_ms = head_->end().time_ms();
    summary_.bytes_after = head_->end().size_bytes();
    SealLogRow(version_, summary_, &row_);
    const std::string key = LogOffsetKey(appends_.partition_key, head_->end().offset() - 1);
    const uint64_t unpacked_bytes = head_->unpacked_bytes() + row_.size() - kLogBatchesAt;
    const bool packs = unpacked_bytes >= appends_.pack_bytes ||
                       row_.size() >= appends_.pack_bytes / kSmallRowDivisor;
    absl::StatusOr<std::string> packed = packs ? Pack() : std::string();
    if (!packed.ok()) return packed.status();
    if (packs) head_->set_unpacked_from(head_->end().offset());
    head_->set_unpacked_bytes(packs ? 0 : unpacked_bytes);
    if (scope_.changes != nullptr) {
      const RowView added{{version_}, absl::string_view(row_).substr(kRowHeaderBytes)};
      scope_.changes->OnChange(key, added, /*deleted=*/false, "");
    }
    edits_->Put(DataKey(scope_.collection_id, key), std::move(packed->empty() ? row_ : *packed));
    return absl::OkStatus();
  }

 private:
  absl::StatusOr<std::optional<Outcome>> FindAnswer(const RequestId& id, uint32_t fingerprint) {
    auto refusal = AdmitSession(id, version_, &sessions_);
    if (!refusal.ok() || refusal->has_value()) return refusal;
    return AnswerRepeat(id.sequence, Operation::kLogAppend, &sessions_, fingerprint);
  }

  // [C-11] Deletes the small rows, and returns them joined with the new one, or "" if there are
  // none. Rows below the oldest offset are left out, because a gap may follow them.
  absl::StatusOr<std::string> Pack() {
    const uint64_t from = std::max(head_->unpacked_from(), head_->oldest().offset());
    const std::string first = LogOffsetKey(appends_.partition_key, from);
    const std::string begin =
        DataKey(scope_.collection_id, std::max<absl::string_view>(first, scope_.start));
    const std::string end =
        DataKey(scope_.collection_id, LogOffsetKey(appends_.partition_key, summary_.first_offset));
    std::string packed;
    if (begin >= end) return packed;
    packed.reserve(head_->unpacked_bytes() + row_.size());
    std::vector<std::string> keys;
    absl::Status status =
        edits_->ForEach(begin, end, [&](absl::string_view key, absl::string_view row) {
          if (!keys.empty()) row = absl::ClippedSubstr(row, kLogBatchesAt);
          packed.append(row.data(), row.size());
          if (keys.size() <= kSingleDeletionsMax) keys.emplace_back(key);
        });
    if (!status.ok()) return status;
    absl::StatusOr<LogRowSummary> summary = DecodeLogSummary(packed);
    if (!summary.ok()) return summary.status();
    summary->last_time_ms = summary_.last_time_ms;
    summary->bytes_after = summary_.bytes_after;
    SealLogRow(version_, *summary, &packed);
    packed.append(row_, kLogBatchesAt);
    CHECK(!keys.empty() && packed.size() >= row_.size()) << "[C-11] packing loses nothing";
    if (keys.size() > kSingleDeletionsMax) {
      edits_->DeleteRange(begin, end);
    } else {
      for (std::string& key : keys) edits_->Delete(std::move(key));
    }
    return packed;
  }

  const RangeScope& scope_;
  const uint64_t version_;
  const bool fingerprinted_;
  const CordBytes body_;
  const Appends& appends_;
  LogHead* const head_;
  IndexedBatch* const edits_;
  SessionTable sessions_;
  LogRowSummary summary_;
  std::string row_;
  std::string response_;
};

// [C-12] Returns false if the partition begins there or later already.
bool MoveOldest(const LogPoint& point, LogHead* head) {
  // A trim up to the end cannot know the time of a record that was appended meanwhile.
  if (point.offset() == head->oldest().offset() && point.time_ms() > head->oldest().time_ms())
    head->mutable_oldest()->set_time_ms(point.time_ms());
  if (point.offset() <= head->oldest().offset()) return false;
  if (point.offset() < head->end().offset()) {
    *head->mutable_oldest() = point;
  } else {
    head->mutable_end()->set_offset(point.offset());
    *head->mutable_oldest() = head->end();
  }
  CHECK_EQ(head->oldest().offset(), point.offset()) << "[C-12] a trim is exact to the record";
  CHECK_LE(head->oldest().offset(), head->end().offset()) << "[C-12]";
  return true;
}

// Returns the offset up to which the rows are gone. A row that also holds later records stays.
uint64_t RemoveRows(const RangeScope& scope, const LogTrimCommand& trim, IndexedBatch* edits) {
  const std::string partition = DataKey(scope.collection_id, trim.partition_key());
  const uint64_t to = std::min(trim.before().offset(), LogRangeEnd(scope, trim.partition_key()));
  if (trim.from_offset() < to) {
    edits->DeleteRange(LogOffsetKey(partition, trim.from_offset()), LogOffsetKey(partition, to));
  }
  return to;
}

}  // namespace

absl::StatusOr<Outcome> ApplyLogAppend(const RangeScope& scope, const Command& command,
                                       IndexedBatch* edits) {
  Appends appends;
  if (!ParseAppends(command.body, &appends) ||
      !HasLogOffset(scope, appends.partition_key, kLogTailOffset)) {
    return RefuseMalformedLogRequest();
  }
  const std::string head_key = LogHeadKey(appends.partition_key);
  if (IsHeadLocked(scope, head_key)) return RefuseLocked();
  absl::StatusOr<LogHead> head = DecodeLogHead(ReadRow(scope, head_key, command.version, *edits));
  if (!head.ok()) return head.status();
  Appender appender(scope, command, appends, command.body.size(), &*head, edits);
  const auto add_one = [&]() -> absl::StatusOr<Outcome> {
    return Outcome{OutcomeCode::kOk, absl::Cord(appender.Add(appends.list[0])), ""};
  };
  const uint32_t fingerprint = command.session ? appender.FingerprintOf(appends.list[0]) : 0;
  absl::StatusOr<Outcome> outcome = appends.list.size() == 1
                                        ? ApplyOnce(scope, command, edits, add_one, fingerprint)
                                        : appender.AddAll();
  if (!outcome.ok() || appender.empty()) return outcome;
  absl::Status status = appender.WriteRow();
  if (!status.ok()) return status;
  status = RowWriter(scope, command.version, edits)
               .Put(head_key, {command.version}, head->SerializeAsString());
  if (!status.ok()) return status;
  return outcome;
}

std::optional<LeaderOnlyAck> AckLogAppendLeaderOnly(const RangeScope& scope,
                                                    const Command& command) {
  Appends appends;
  if (command.operation != Operation::kLogAppend || !ParseAppends(command.body, &appends) ||
      !HasLogOffset(scope, appends.partition_key, kLogTailOffset) || appends.list.size() != 1 ||
      appends.list[0].expected_successor != 0) {
    return std::nullopt;
  }
  AppendResponse response;
  response.set_success(true);
  response.set_version(command.version);
  response.set_early(true);
  return LeaderOnlyAck{response.SerializeAsString(), appends.list[0].count};
}

absl::StatusOr<Outcome> ApplyLogTrim(const RangeScope& scope, const Command& command,
                                     IndexedBatch* edits) {
  LogTrimCommand trim;
  if (!trim.ParseFromString(std::string(command.body))) return RefuseMalformedLogRequest();
  const uint64_t before = trim.before().offset();
  const bool removes = command.operation == Operation::kLogRemove;
  const uint64_t first =
      removes && trim.from_offset() < before ? trim.from_offset() : kLogTailOffset;
  if (!HasLogOffset(scope, trim.partition_key(), first)) return RefuseMalformedLogRequest();
  const std::string head_key = LogHeadKey(trim.partition_key());
  if (IsHeadLocked(scope, head_key)) return RefuseLocked();
  LogResult result;
  if (removes) result.set_next_offset(RemoveRows(scope, trim, edits));
  if (!InLogRange(scope, head_key)) return ToOutcome(result);

  absl::StatusOr<LogHead> head = DecodeLogHead(ReadRow(scope, head_key, command.version, *edits));
  if (!head.ok()) return head.status();
  RowWriter writer(scope, command.version, edits);
  absl::Status status;
  const bool holds =
      trim.expected_successor() == 0 || trim.expected_successor() == head->end().offset() + 1;
  if (removes) {
    head->set_removed_before(std::max(head->removed_before(), before));
  } else if (holds && MoveOldest(trim.before(), &*head)) {
    status = writer.Put(LogTrimNoticeKey(trim.partition_key()), {command.version},
                        EncodeLogOffset(before));
  }
  status.Update(writer.Put(head_key, {command.version}, head->SerializeAsString()));
  if (!status.ok()) return status;
  *result.mutable_head() = *std::move(head);
  return ToOutcome(result);
}

std::string HeadKeyOfLogCommand(const absl::Cord& body) {
  static_assert(int{LogAppendCommand::kPartitionKeyFieldNumber} ==
                int{LogTrimCommand::kPartitionKeyFieldNumber});
  std::string partition_key;
  for (WireReader fields(body); partition_key.empty() && fields.Next();) {
    if (fields.field() == LogAppendCommand::kPartitionKeyFieldNumber &&
        fields.type() == WireType::kBytes) {
      CordBytes(body).AppendTo(fields.span(), &partition_key);
    }
  }
  return LogHeadKey(partition_key);
}

bool IsLogAppendTo(const RangeScope& scope, absl::string_view head_key, absl::string_view body) {
  Appends appends;
  return scope.item_type != nullptr && scope.item_type->Owns(Operation::kLogAppend) &&
         ParseAppends(absl::MakeCordFromExternal(body, [] {}), &appends) &&
         LogHeadKey(appends.partition_key) == head_key &&
         HasLogOffset(scope, appends.partition_key, kLogTailOffset) &&
         std::all_of(appends.list.begin(), appends.list.end(),
                     [](const Append& append) { return append.expected_successor == 0; });
}

// Each batch gets a row of its own, so that no row is too large for a reader's page.
int64_t CountLogRecords(absl::string_view body) {
  Appends appends;
  CHECK(ParseAppends(absl::MakeCordFromExternal(body, [] {}), &appends)) << "[T-66]";
  uint64_t count = 0;
  for (const Append& append : appends.list) count += append.count;
  return static_cast<int64_t>(count);
}

absl::Status CommitLogAppend(const RangeScope& scope, absl::string_view body, uint64_t version,
                             RowWriter* writer, IndexedBatch* edits) {
  Command command;
  command.version = version;
  command.body = absl::MakeCordFromExternal(body, [] {});
  Appends appends;
  if (!ParseAppends(command.body, &appends))
    return absl::DataLossError("the append in a lock does not parse: the data is damaged");
  const std::string head_key = LogHeadKey(appends.partition_key);
  absl::StatusOr<LogHead> head = DecodeLogHead(ReadRow(scope, head_key, version, *edits));
  if (!head.ok()) return head.status();
  for (const Append& append : appends.list) {
    Appender appender(scope, command, appends, append.records.size, &*head, edits);
    appender.Add(append);
    if (absl::Status status = appender.WriteRow(); !status.ok()) return status;
  }
  return writer->Put(head_key, {version}, head->SerializeAsString());
}

}  // namespace rasputin::kv
