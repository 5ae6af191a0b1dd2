// See log_reads.h.

#include "kv/log/log_reads.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/span_seek.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::LogHead;
using storage::v1::LogRead;
using storage::v1::LogResult;

// A read ends after stepping over this many deleted entries.
constexpr uint64_t kLogPassesMax = 4096;
// This exceeds what a row adds to a description, besides the name of its group.
constexpr uint64_t kDescribedBytes = 48;
// A search for lags looks at this many rows of groups in a partition, and pauses after this many
// lags.
constexpr int kGroupRowsMax = 1024;
constexpr int kLaggingGroupsMax = 256;
// It also pauses after this many standings of groups.
constexpr int kStandingsMax = 2048;

absl::Status DecodeSuspicion(const RowView& row, storage::v1::LogSuspicion* suspicion) {
  if (suspicion->ParseFromString(std::string(row.payload))) return absl::OkStatus();
  return absl::DataLossError("a row of a group of readers is damaged");
}

// The rows of one group follow each other.
absl::Status AddStanding(const LogKeyParts& key, const RowView& row,
                         storage::v1::LogStandings* standings) {
  if (standings->groups().empty() || standings->groups().rbegin()->name() != key.group)
    standings->add_groups()->set_name(std::string(key.group));
  storage::v1::LogStandings::Group& group = *standings->mutable_groups()->rbegin();
  if (key.row == LogRow::kSuspicion) return DecodeSuspicion(row, group.mutable_suspicion());
  if (key.row == LogRow::kPosition) group.set_position(DecodeLogOffset(row.payload));
  if (key.row == LogRow::kClaim) group.set_claimed(true);
  if (key.row == LogRow::kBaseline) group.set_has_baseline(true);
  return absl::OkStatus();
}

// Answers one read. Each public function serves the kind of its name.
class Reader {
 public:
  Reader(const RangeScope& scope, const LogRead& read, const Engine& engine)
      : scope_(scope), read_(read), engine_(engine) {
    result_.set_floor(scope.floor);
    result_.set_read_at(std::max(scope.floor, scope.clock));
    result_.set_start_version(StartOf(scope).version);
    result_.set_start_cause(static_cast<uint32_t>(StartOf(scope).cause));
  }

  absl::StatusOr<Outcome> Head() {
    if (!HasLogOffset(scope_, read_.key(), kLogTailOffset)) return RefuseMalformedLogRequest();
    absl::StatusOr<RowRead> row = ReadRowAt(scope_, LogHeadKey(read_.key()), read_.at(), engine_);
    if (!row.ok()) return row.status();
    if (row->refusal.has_value()) return *row->refusal;
    absl::StatusOr<LogHead> head = DecodeLogHead(std::move(row->row));
    if (!head.ok()) return head.status();
    const absl::StatusOr<uint64_t> removable = RemovableBefore(read_.key(), *head);
    if (!removable.ok()) return removable.status();
    result_.set_held_records(head->oldest().offset() - *removable);
    *result_.mutable_head() = *std::move(head);
    if (read_.group().empty()) return ToOutcome(result_);
    for (const LogRow kind : {LogRow::kPosition, LogRow::kBaseline}) {
      row = ReadRowAt(scope_, LogGroupKey(read_.key(), read_.group(), kind), read_.at(), engine_);
      if (!row.ok()) return row.status();
      if (row->refusal.has_value()) return *row->refusal;
      if (!row->row.has_value()) continue;
      const uint64_t offset = DecodeLogOffset(row->row->payload());
      if (kind == LogRow::kPosition) result_.set_next_offset(offset);
      if (kind == LogRow::kBaseline) result_.set_baseline_successor(offset + 1);
    }
    return ToOutcome(result_);
  }

  // The page is empty if the first record is trimmed, or has not reached this replica.
  absl::StatusOr<Outcome> Page() {
    if (!HasLogOffset(scope_, read_.key(), read_.low())) return RefuseMalformedLogRequest();
    if (absl::Status status = AddHead(); !status.ok()) return status;
    result_.set_next_offset(read_.low());
    const uint64_t high = std::min(read_.high(), EndOfRecords());
    const bool is_trimmed = !read_.with_trimmed() && read_.low() < result_.head().oldest().offset();
    if (read_.low() >= high || is_trimmed) return ToOutcome(result_);
    absl::Cord page;
    const std::unique_ptr<EngineIterator> rows = NewBatchIterator();
    for (rows->Seek(EngineKey(read_.low())); rows->Valid(); rows->Next()) {
      const absl::StatusOr<LogRowSummary> summary = DecodeLogSummary(rows->value_head());
      if (!summary.ok()) return summary.status();
      const uint64_t next = result_.next_offset();
      if (summary->first_offset > next) break;
      const uint64_t last = LastOffsetOf(rows->key());
      absl::StatusOr<absl::Cord> batches = BatchesOf(rows.get());
      if (batches.ok() && (summary->first_offset < next || last >= high)) {
        batches = CutLogBatches(*batches, last, next, high);
      }
      if (!batches.ok()) return batches.status();
      page.Append(*std::move(batches));
      result_.set_next_offset(std::min(last + 1, high));
      if (last + 1 >= high || page.size() >= read_.size_bytes()) break;
    }
    if (!rows->status().ok()) return rows->status();
    return ToOutcome(result_, std::move(page));
  }

  // Bisects for as long as the middle lies in this range. The result always lies in [low, high].
  absl::StatusOr<Outcome> Find() {
    uint64_t low = read_.low();
    uint64_t high = read_.high();
    if (low > high || !HasLogOffset(scope_, read_.key(), LogProbeOffset(low, high))) {
      return RefuseMalformedLogRequest();
    }
    if (absl::Status status = AddHead(); !status.ok()) return status;
    const std::unique_ptr<EngineIterator> rows = NewBatchIterator();
    while (!result_.has_found() && HasLogOffset(scope_, read_.key(), LogProbeOffset(low, high))) {
      if (absl::Status status = Probe(rows.get(), &low, &high); !status.ok()) return status;
      low = std::min(low, read_.high());
      high = std::max(low, high);
    }
    result_.set_next_offset(low);
    result_.set_high(high);
    return ToOutcome(result_);
  }

  absl::StatusOr<Outcome> Describe() {
    const std::optional<LogKeyParts> first = ParseLogKey(read_.key());
    if (!first.has_value() || !InLogRange(scope_, read_.key())) return RefuseMalformedLogRequest();
    const uint32_t count = std::min(read_.partition_count(), kLogPartitionsMax);
    for (uint32_t i = first->partition; i < count && !IsPaused(); ++i) {
      const std::string partition = LogPartitionKey(first->stream, i);
      const std::string head = LogHeadKey(partition);
      absl::Status status;
      if (!InLogRange(scope_, head) || i - first->partition >= read_.steps_max()) {
        result_.set_resume_key(head);
      } else if (read_.only_heads()) {
        status = DescribeRows(head, head + '\0');
      } else if (read_.group().empty()) {
        status = DescribeRows(head, LogTrimNoticeKey(partition));
      } else {
        status = DescribeRows(head, head + '\0');
        status.Update(DescribeRows(LogGroupKey(partition, read_.group(), LogRow::kPosition),
                                   LogGroupKey(partition, read_.group(), LogRow::kNone)));
      }
      if (!status.ok()) return status;
    }
    if (refusal_.has_value()) return *refusal_;
    return ToOutcome(result_, absl::Cord(description_.SerializeAsString()));
  }

  absl::StatusOr<Outcome> List() {
    std::string prefix = ItemKey(read_.prefix());
    prefix.resize(prefix.size() - ItemKey("").size());
    const absl::StatusOr<bool> undecided = HasUndecidedStream(prefix);
    if (!undecided.ok()) return undecided.status();
    if (*undecided) return RefuseLocked();
    absl::Status status = Leap([&](const LogKeyParts& row) -> absl::StatusOr<std::string> {
      if (!absl::StartsWith(row.stream, read_.prefix())) return std::string();
      result_.add_names(row.stream);
      return ItemKey(row.stream + '\0');
    });
    if (!status.ok()) return status;
    if (!absl::StartsWith(result_.resume_key(), prefix)) result_.clear_resume_key();
    return ToOutcome(result_);
  }

  absl::StatusOr<Outcome> Due() {
    std::string paused_at;
    absl::Status status = Leap([&](const LogKeyParts& row) -> absl::StatusOr<std::string> {
      const std::string partition = LogPartitionKey(row.stream, row.partition);
      if (!InLogRange(scope_, LogHeadKey(partition))) return std::string(scope_.end);
      const absl::StatusOr<LogHead> head = ReadHead(partition);
      if (!head.ok()) return head.status();
      const absl::StatusOr<uint64_t> removable = RemovableBefore(partition, *head);
      if (!removable.ok()) return removable.status();
      NoteIfDue(partition, *head, *removable);
      if (absl::Status noted = NoteLags(partition, *head); !noted.ok()) return noted;
      if (lagging_groups_ < kLaggingGroupsMax && standings_ < kStandingsMax)
        return LogPartitionEnd(partition);
      paused_at = LogPartitionEnd(partition);
      return std::string();
    });
    if (!status.ok()) return status;
    if (!paused_at.empty()) result_.set_resume_key(paused_at);
    return ToOutcome(result_);
  }

 private:
  std::string EngineKey(uint64_t offset) const {
    return DataKey(scope_.collection_id, LogOffsetKey(read_.key(), offset));
  }

  std::unique_ptr<EngineIterator> NewBatchIterator() const {
    return engine_.NewIterator(EngineKey(read_.low()), EngineKey(LogRangeEnd(scope_, read_.key())));
  }

  static absl::StatusOr<absl::Cord> BatchesOf(EngineIterator* rows) {
    absl::Cord row(rows->TakeValue());
    if (!rows->status().ok()) return rows->status();
    row.RemovePrefix(kLogBatchesAt);
    return row;
  }

  absl::StatusOr<LogHead> ReadHead(const std::string& partition) const {
    auto row = engine_.Get(DataKey(scope_.collection_id, LogHeadKey(partition)));
    if (!row.ok()) return row.status();
    return DecodeLogHead(TakeRow(*std::move(row)));
  }

  // [T-14] A commit that was answered may hold the first records of a stream in its lock.
  absl::StatusOr<bool> HasUndecidedStream(const std::string& prefix) const {
    if (scope_.locks == nullptr) return false;
    for (const auto& [attempt, locks] : scope_.locks->attempts()) {
      for (const Lock& lock : locks) {
        if (lock.kind != LockKind::kWrite || lock.key < read_.key() ||
            !absl::StartsWith(lock.key, prefix) ||
            ParseLogKey(lock.key).value_or(LogKeyParts()).row != LogRow::kHead) {
          continue;
        }
        const auto head = engine_.Get(DataKey(scope_.collection_id, lock.key));
        if (!head.ok()) return head.status();
        if (!head->has_value()) return true;
      }
    }
    return false;
  }

  // Puts the head into the result if it lies in the range.
  absl::Status AddHead() {
    if (LogRangeEnd(scope_, read_.key()) != kLogTailOffset) return absl::OkStatus();
    // [T-4] Followers watch the head from the floor on, and a commit may yet append below that.
    const Lock* lock =
        scope_.locks == nullptr ? nullptr : scope_.locks->BlocksRead(LogHeadKey(read_.key()));
    if (lock != nullptr) result_.set_floor(std::min(result_.floor(), lock->version - 1));
    absl::StatusOr<LogHead> head = ReadHead(read_.key());
    if (head.ok()) result_.mutable_head()->Swap(&*head);
    return head.status();
  }

  uint64_t EndOfRecords() const {
    return result_.has_head() ? result_.head().end().offset() : LogRangeEnd(scope_, read_.key());
  }

  absl::Status Found(uint64_t offset, uint64_t time_ms, uint64_t size_bytes) {
    result_.mutable_found()->set_offset(offset);
    result_.mutable_found()->set_time_ms(time_ms);
    result_.mutable_found()->set_size_bytes(size_bytes);
    return absl::OkStatus();
  }

  bool Reaches(uint64_t time_ms, uint64_t size_bytes) const {
    return time_ms >= read_.time_ms() && size_bytes >= read_.size_bytes();
  }

  // Looks at the row in the middle, and narrows the bounds or finds the result. It reads batches
  // only if the summary cannot tell.
  absl::Status Probe(EngineIterator* rows, uint64_t* low, uint64_t* high) {
    const uint64_t middle = LogProbeOffset(*low, *high);
    const bool settled = *low == *high;
    rows->Seek(EngineKey(middle));
    if (!rows->status().ok()) return rows->status();
    const absl::StatusOr<LogRowSummary> row =
        rows->Valid() ? DecodeLogSummary(rows->value_head()) : LogRowSummary{kLogTailOffset};
    if (!row.ok()) return row.status();
    if (row->first_offset > middle) {  // This is the end, or it was trimmed meanwhile.
      const storage::v1::LogPoint& end = result_.head().end();
      if (settled) return Found(middle, end.time_ms(), end.size_bytes());
      *low = middle + 1;
      return absl::OkStatus();
    }
    const uint64_t last = LastOffsetOf(rows->key());
    if (settled && row->first_offset == middle)
      return Found(middle, row->first_time_ms, row->bytes_before);
    if (!settled && Reaches(row->first_time_ms, row->bytes_before)) {
      *high = row->first_offset;
      return absl::OkStatus();
    }
    if (settled || Reaches(row->last_time_ms, row->bytes_after - 1)) {
      const absl::StatusOr<absl::Cord> batches = BatchesOf(rows);
      if (!batches.ok()) return batches.status();
      const absl::StatusOr<std::vector<LogBatch>> list = ListLogBatches(*batches, last);
      if (!list.ok()) return list.status();
      for (const LogBatch& batch : *list) {
        const uint64_t bytes = row->bytes_before + batch.field.offset;
        if (batch.end_offset > *low && Reaches(batch.time_ms, bytes)) {
          return Found(std::max(*low, batch.first_offset), batch.time_ms, bytes);
        }
        if (batch.end_offset > *high) return Found(*high, batch.time_ms, bytes);
      }
    }
    *low = last + 1;
    return absl::OkStatus();
  }

  bool IsPaused() const { return refusal_.has_value() || !result_.resume_key().empty(); }

  absl::Status DescribeRows(const std::string& first, const std::string& end) {
    const std::string& start = std::max(first, read_.key());
    if (IsPaused() || start >= end) return absl::OkStatus();
    absl::Status status;
    absl::StatusOr<RowScanEnd> scan =
        ScanRowsAt(scope_, {start, end, read_.at(), kLogPassesMax}, engine_,
                   [&](absl::string_view key, const RowView& row) {
                     if (described_bytes_ >= read_.size_bytes()) return false;
                     status.Update(DescribeRow(ParseLogKey(key).value_or(LogKeyParts()), row));
                     NameIfResting(key, row);
                     return true;
                   });
    if (!scan.ok()) return scan.status();
    result_.set_resume_key(scan->resume_key.value_or(""));
    refusal_ = std::move(scan->refusal);
    if (!refusal_.has_value() || refusal_->code != OutcomeCode::kLocked) return status;
    // The rows so far are answered, so that busy groups cannot make the read begin again for ever.
    const std::string& locked = scope_.locks->BlocksScan(start, end, read_.at(), scope_.floor)->key;
    result_.set_resume_key(locked);
    if (locked != read_.key()) refusal_.reset();
    return status;
  }

  // A description names the keys of its rows that were last written before `time_ms`.
  void NameIfResting(absl::string_view key, const RowView& row) {
    if (row.version >> 16 >= read_.time_ms()) return;
    result_.add_names(std::string(key));
    described_bytes_ += key.size();
  }

  absl::Status DescribeRow(const LogKeyParts& key, const RowView& row) {
    described_bytes_ += kDescribedBytes + key.group.size();
    if (key.row == LogRow::kHead) {
      const absl::StatusOr<LogHead> head = DecodeLogHead(row.payload);
      if (!head.ok()) return head.status();
      log::v1::Partition* partition = description_.add_partitions();
      partition->set_partition(key.partition);
      partition->set_oldest_offset(head->oldest().offset());
      partition->set_end_offset(head->end().offset());
      partition->set_size_bytes(head->end().size_bytes() - head->oldest().size_bytes());
    } else if (key.row == LogRow::kPosition) {
      log::v1::Position* position = description_.add_positions();
      position->set_partition(key.partition);
      position->set_group(std::string(key.group));
      position->set_next_offset(DecodeLogOffset(row.payload));
    } else if (key.row == LogRow::kBaseline) {
      log::v1::Baseline* baseline = description_.add_baselines();
      baseline->set_partition(key.partition);
      baseline->set_group(std::string(key.group));
      baseline->set_offset(DecodeLogOffset(row.payload));
    } else if (key.row == LogRow::kClaim) {
      log::v1::Claim* claim = description_.add_claims();
      claim->set_partition(key.partition);
      claim->set_group(std::string(key.group));
      claim->set_number(row.version);
      claim->set_lease_id(row.lease_id);
    } else if (key.row == LogRow::kMember) {
      log::v1::Member* member = description_.add_members();
      member->set_group(std::string(key.group));
      member->set_lease_id(row.lease_id);
    } else if (key.row == LogRow::kSuspicion && !read_.group().empty()) {
      storage::v1::LogPartitionSuspicion* found = result_.add_suspicions();
      found->set_partition(key.partition);
      return DecodeSuspicion(row, found->mutable_suspicion());
    }
    return absl::OkStatus();
  }

  // Visits the first row from the read's key on. `visit` returns the key from which to go on, or ""
  // to finish. So the rows in between cost nothing.
  template <typename Visit>
  absl::Status Leap(Visit visit) {
    const uint64_t collection = scope_.collection_id;
    std::string key = read_.key();
    if (!InLogRange(scope_, key)) return absl::OkStatus();
    const std::unique_ptr<EngineIterator> rows = engine_.NewPausingIterator(
        DataKey(collection, key),
        scope_.end.empty() ? DataEnd(collection) : DataKey(collection, scope_.end), kLogPassesMax);
    for (uint32_t step = 0; step < read_.steps_max() && rows->passed() < kLogPassesMax; ++step) {
      SeekPastEmptySpans(DataKey(collection, key), scope_.empty_spans, rows.get());
      if (!rows->Valid()) {
        const std::string paused_at = rows->paused_at();
        if (paused_at.empty() && !rows->status().ok()) return rows->status();
        key = std::string(paused_at.empty() ? scope_.end : UserKeyOf(paused_at));
        break;
      }
      const std::optional<LogKeyParts> row = ParseLogKey(UserKeyOf(rows->key()));
      if (!row.has_value()) return absl::DataLossError("a row of a log collection names no stream");
      absl::StatusOr<std::string> next = visit(*row);
      if (!next.ok()) return next.status();
      key = *std::move(next);
      if (key.empty() || !InLogRange(scope_, key)) break;
    }
    result_.set_resume_key(std::move(key));
    return absl::OkStatus();
  }

  // [C-12] Returns the offset below which no version that can still be read has records.
  absl::StatusOr<uint64_t> RemovableBefore(const std::string& partition,
                                           const LogHead& head) const {
    const uint64_t oldest = head.oldest().offset();
    const uint64_t horizon = std::max({HorizonOf(scope_), StartOf(scope_).version, uint64_t{1}});
    if (head.removed_before() >= oldest || horizon >= scope_.floor) return oldest;
    const absl::StatusOr<RowRead> notice =
        ReadRowAt(scope_, LogTrimNoticeKey(partition), horizon, engine_);
    if (!notice.ok()) return notice.status();
    return std::min(oldest, notice->row.has_value() ? DecodeLogOffset(notice->row->payload()) : 0);
  }

  void NoteIfDue(const std::string& partition, const LogHead& head, uint64_t removable) {
    const storage::v1::LogPoint& oldest = head.oldest();
    bool due = head.removed_before() < removable;
    if (oldest.offset() < head.end().offset()) {
      const uint64_t size_bytes = head.end().size_bytes() - oldest.size_bytes();
      due |= oldest.time_ms() < read_.time_ms();
      due |= read_.size_bytes() != 0 && size_bytes > read_.size_bytes();
      if (result_.oldest_time_ms() == 0 || oldest.time_ms() < result_.oldest_time_ms()) {
        result_.set_oldest_time_ms(oldest.time_ms());
      }
    }
    if (due) result_.add_names(partition);
  }

  // Locks are ignored, because a warning need not wait for a commit.
  absl::Status NoteLags(const std::string& partition, const LogHead& head) {
    const std::string first = DataKey(scope_.collection_id, LogHeadKey(partition) + '\0');
    const std::unique_ptr<EngineIterator> rows = engine_.NewPausingIterator(
        first, DataKey(scope_.collection_id, LogTrimNoticeKey(partition)), kLogPassesMax);
    storage::v1::LogLag lag;
    storage::v1::LogStandings standings;
    rows->Seek(first);
    for (int step = 0; rows->Valid() && step < kGroupRowsMax; rows->Next(), ++step) {
      const LogKeyParts key = ParseLogKey(UserKeyOf(rows->key())).value_or(LogKeyParts());
      if (key.row == LogRow::kMember || key.row == LogRow::kNone) continue;
      RowView row;
      if (absl::Status status = DecodeRow(rows->value(), &row); !status.ok()) return status;
      if (absl::Status status = AddStanding(key, row, &standings); !status.ok()) return status;
      const bool begins =
          key.row == LogRow::kBaseline && standings.groups().rbegin()->position() == 0;
      if (key.row != LogRow::kPosition && !begins) continue;
      uint64_t position = DecodeLogOffset(row.payload);
      // A baseline beyond the end, which a recovery can leave, stops no member.
      if (begins) position = std::min(position, head.end().offset());
      const absl::StatusOr<bool> lags = MayLag(partition, head, position);
      if (!lags.ok()) return lags.status();
      if (!*lags) continue;
      lag.add_groups(std::string(key.group));
      lag.add_positions(position);
    }
    if (!rows->status().ok() && rows->paused_at().empty()) return rows->status();
    if (standings.groups().empty()) return absl::OkStatus();
    standings_ += standings.groups_size();
    standings.set_partition_key(partition);
    standings.set_oldest_offset(head.oldest().offset());
    standings.set_end_offset(head.end().offset());
    *result_.add_standings() = std::move(standings);
    if (lag.groups().empty()) return absl::OkStatus();
    lagging_groups_ += lag.groups_size();
    lag.set_partition_key(partition);
    *lag.mutable_head() = head;
    *result_.add_lags() = std::move(lag);
    return absl::OkStatus();
  }

  // A summary clears nearly all groups that keep up, so that they cost no search.
  absl::StatusOr<bool> MayLag(const std::string& partition, const LogHead& head,
                              uint64_t position) {
    if (position == head.end().offset()) return false;
    if (position < head.oldest().offset() || position > head.end().offset()) return true;
    result_.set_unread(true);
    const auto is_safe = [&](uint64_t time_ms, uint64_t bytes_before) {
      return time_ms >= read_.lag_time_ms() &&
             (read_.lag_size_bytes() == 0 ||
              head.end().size_bytes() - bytes_before <= read_.lag_size_bytes());
    };
    if (is_safe(head.oldest().time_ms(), head.oldest().size_bytes())) return false;
    if (!HasLogOffset(scope_, partition, position)) return true;
    const std::string first = DataKey(scope_.collection_id, LogOffsetKey(partition, position));
    const std::unique_ptr<EngineIterator> rows = engine_.NewIterator(
        first, DataKey(scope_.collection_id, LogOffsetKey(partition, kLogTailOffset)));
    rows->Seek(first);
    if (!rows->status().ok()) return rows->status();
    if (!rows->Valid()) return true;
    const absl::StatusOr<LogRowSummary> row = DecodeLogSummary(rows->value_head());
    if (!row.ok()) return row.status();
    return !is_safe(row->first_time_ms, row->bytes_before);
  }

  const RangeScope& scope_;
  const LogRead& read_;
  const Engine& engine_;
  LogResult result_;
  int lagging_groups_ = 0;
  int standings_ = 0;
  // These belong to Describe.
  log::v1::DescribeResponse description_;
  uint64_t described_bytes_ = 0;
  std::optional<Outcome> refusal_;
};

}  // namespace

absl::StatusOr<Outcome> ReadLog(const RangeScope& scope, const LogRead& read,
                                const Engine& engine) {
  // [T-40] A reader that began now could not be told from one of the former history.
  if (StartOf(scope).pending()) return RefuseNotClosed(std::max(scope.floor + 1, scope.clock));
  Reader reader(scope, read, engine);
  switch (read.kind()) {
    case LogRead::KIND_HEAD:
      return reader.Head();
    case LogRead::KIND_PAGE:
      return reader.Page();
    case LogRead::KIND_FIND:
      return reader.Find();
    case LogRead::KIND_DESCRIBE:
      return reader.Describe();
    case LogRead::KIND_LIST:
      return reader.List();
    case LogRead::KIND_DUE:
      return reader.Due();
    default:
      return RefuseMalformedLogRequest();
  }
}

}  // namespace rasputin::kv
