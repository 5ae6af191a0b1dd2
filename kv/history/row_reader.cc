// See row_reader.h.

#include "kv/history/row_reader.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/history/garbage_forecast.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"

namespace rasputin::kv {
namespace {

// An empty span is only cached if crossing it took at least `passes_max` divided by this number.
constexpr uint64_t kEmptySpanDivisor = 8;
// A seek in the history costs about as much as this many steps.
constexpr uint64_t kStepsOfSeek = 2;
// After this many deleted history rows, a seek gets past those of one key sooner.
constexpr uint64_t kHistoryPassesMax = 64;

std::string DataEndOf(const RangeScope& scope, absl::string_view end) {
  return end.empty() ? DataEnd(scope.collection_id) : DataKey(scope.collection_id, end);
}

std::string KeyAfter(absl::string_view key) { return std::string(key) + '\0'; }

OwnedRow Own(const RowView& view, std::string bytes) {
  const size_t payload_offset = bytes.size() - view.payload.size();
  return {view, std::move(bytes), payload_offset};
}

absl::StatusOr<std::optional<OwnedRow>> TakeWhole(absl::StatusOr<std::optional<std::string>> row) {
  if (!row.ok()) return row.status();
  return TakeRow(*std::move(row));
}

absl::StatusOr<std::optional<OwnedRow>> TakeHead(absl::StatusOr<std::optional<ValueHead>> head) {
  if (!head.ok()) return head.status();
  if (!head->has_value()) return std::optional<OwnedRow>();
  absl::StatusOr<std::optional<OwnedRow>> row = TakeRow(std::move((*head)->bytes));
  if (row.ok()) (*row)->unread_bytes = (*head)->size - (*row)->bytes.size();
  return row;
}

absl::string_view BytesToScan(const EngineIterator& rows, bool heads_only) {
  return heads_only ? rows.value_head() : rows.value();
}

std::optional<Outcome> RefuseVersion(const RangeScope& scope, uint64_t at) {
  if (at == 0) return std::nullopt;
  if (at > scope.floor) return RefuseNotClosed(at);
  if (StartOf(scope).Disowns(at)) return StartOf(scope).Refuse(at, HorizonOf(scope));
  if (at < HorizonOf(scope)) return RefuseHistoryGone(HorizonOf(scope));
  return std::nullopt;
}

// No history row ends above the floor.
bool NeedsHistory(const RangeScope& scope, uint64_t at) { return at != 0 && at < scope.floor; }

// The first value that ended after `at` is the only one that may have lived then.
absl::StatusOr<std::optional<OwnedRow>> ReadOldValue(const RangeScope& scope, absl::string_view key,
                                                     uint64_t at, const Engine& engine,
                                                     bool head_only) {
  const std::string first = HistoryKey(scope.collection_id, key, at + 1);
  const std::unique_ptr<EngineIterator> rows =
      engine.NewIterator(first, HistoryEnd(scope.collection_id, KeyAfter(key)));
  rows->Seek(first);
  if (!rows->status().ok()) return rows->status();
  if (!rows->Valid()) return std::optional<OwnedRow>();
  RowView view;
  bool deleted = false;
  const absl::string_view bytes = BytesToScan(*rows, head_only);
  if (absl::Status status = DecodeHistoryRow(bytes, &view, &deleted); !status.ok()) return status;
  if (view.version > at) return std::optional<OwnedRow>();
  OwnedRow row = Own(view, std::string(bytes));
  row.unread_bytes = rows->value_size() - bytes.size();
  return std::optional<OwnedRow>(std::move(row));
}

// Walks over the keys that have history rows, or had them recently. It seeks past the versions of
// a key that do not matter, whether they exist or were deleted.
class HistoryCursor {
 public:
  HistoryCursor(uint64_t collection_id, const RowScan& scan, const Engine& engine)
      : collection_id_(collection_id),
        at_(scan.at),
        heads_only_(scan.heads_only),
        rows_(engine.NewPausingIterator(HistoryKey(collection_id, scan.start, 0),
                                        HistoryEnd(collection_id, scan.end),
                                        std::min(scan.passes_max, kHistoryPassesMax))) {}

  bool AtEnd() const { return at_end_; }
  const std::string& key() const { return key_; }
  uint64_t steps() const { return steps_ + rows_->passed(); }

  // Moves to the first row of `key` that ended after `at_`, or else to a later key.
  absl::Status Seek(absl::string_view key) {
    const std::string wanted(key);
    std::string target = HistoryKey(collection_id_, wanted, at_ + 1);
    while (true) {
      rows_->Seek(target);
      steps_ += kStepsOfSeek;
      if (rows_->Valid()) {
        steps_ += heads_only_ ? 0 : StepsOf(rows_->value_size()) - 1;
        return DecodeHistoryKey(rows_->key(), &key_, &until_);
      }
      target = rows_->paused_at();
      at_end_ = target.empty();
      if (at_end_) return rows_->status();
      if (DecodeHistoryKey(target, &key_, &until_).ok() && key_ != wanted) return absl::OkStatus();
    }
  }

  // Finds the value that `key`, which is the cursor's, had at `at_`. The cursor may leave the key.
  absl::StatusOr<bool> Read(absl::string_view key, RowView* row) {
    if (!rows_->Valid() || until_ <= at_) {
      if (absl::Status status = Seek(key); !status.ok()) return status;
      if (at_end_ || key_ != key) return false;
    }
    bool deleted = false;
    if (absl::Status status = DecodeHistoryRow(BytesToScan(*rows_, heads_only_), row, &deleted);
        !status.ok())
      return status;
    return row->version <= at_;
  }

 private:
  const uint64_t collection_id_;
  const uint64_t at_;
  const bool heads_only_;
  const std::unique_ptr<EngineIterator> rows_;
  bool at_end_ = false;
  std::string key_;
  uint64_t until_ = 0;
  uint64_t steps_ = 0;
};

// Carries out one scan over keys without locks.
class RowScanner {
 public:
  RowScanner(const RangeScope& scope, const RowScan& scan, const Engine& engine, RowVisitor visit)
      : scope_(scope),
        scan_(scan),
        visit_(visit),
        begin_(DataKey(scope.collection_id, scan.start)),
        end_(DataEndOf(scope, scan.end)),
        data_(engine.NewPausingIterator(begin_, end_, scan.passes_max)) {
    if (NeedsHistory(scope, scan.at)) history_.emplace(scope.collection_id, scan, engine);
  }

  bool visited() const { return visited_; }

  absl::StatusOr<RowScanEnd> Run() {
    if (scan_.empty != nullptr) empty_from_ = std::string(scan_.empty->Skip(begin_));
    data_->Seek(empty_from_.has_value() ? *empty_from_ : begin_);
    absl::Status status = history_.has_value() ? history_->Seek(scan_.start) : absl::OkStatus();
    for (; status.ok() && !stopped_; first_ = false) status = Step();
    if (!status.ok()) return status;
    NoteEmpty();
    return std::move(result_);
  }

 private:
  // Records the span that the iterator has crossed so far as empty, unless that was done before.
  void NoteEmpty() {
    if (!empty_from_.has_value()) return;
    const std::string from = *std::exchange(empty_from_, std::nullopt);
    if ((steps_ + data_->passed()) * kEmptySpanDivisor < scan_.passes_max) return;
    const std::string paused_at = data_->paused_at();
    if (data_->Valid()) {
      scan_.empty->Add(from, data_->key());
    } else if (!paused_at.empty()) {
      scan_.empty->Add(from, paused_at);
    } else if (data_->status().ok()) {
      scan_.empty->Add(from, end_);
    }
  }

  bool HasHistory() const { return history_.has_value() && !history_->AtEnd(); }

  // The first key is always handled, so that every scan gets further.
  bool IsTired() const {
    if (scan_.rows_max != 0 && rows_ >= scan_.rows_max) return true;
    const uint64_t history = history_.has_value() ? history_->steps() : 0;
    return !first_ && steps_ + data_->passed() + history > scan_.passes_max;
  }

  absl::Status StopBefore(absl::string_view key) {
    result_.resume_key = std::string(key);
    stopped_ = true;
    return absl::OkStatus();
  }

  // Handles the lowest key of both iterators.
  absl::Status Step() {
    if (data_->Valid()) {
      const absl::string_view key = UserKeyOf(data_->key());
      return HasHistory() && history_->key() <= key ? StepHistory() : StepData(key);
    }
    const std::string paused_at = data_->paused_at();
    if (!paused_at.empty()) {
      const absl::string_view key = UserKeyOf(paused_at);
      return HasHistory() && history_->key() < key ? StepHistory() : StopBefore(key);
    }
    if (data_->status().ok() && HasHistory()) return StepHistory();
    stopped_ = true;
    return data_->status();
  }

  // A key with both kinds of rows gets both steps. At most one of its values lived at the version.
  absl::Status StepHistory() {
    const std::string key = history_->key();
    if (IsTired()) return StopBefore(key);
    RowView row;
    const absl::StatusOr<bool> found = history_->Read(key, &row);
    if (!found.ok()) return found.status();
    if (*found) Offer(key, row);
    if (!stopped_ && data_->Valid() && UserKeyOf(data_->key()) == key) {
      if (absl::Status status = TakeData(key); !status.ok()) return status;
    }
    if (stopped_ || !HasHistory() || history_->key() != key) return absl::OkStatus();
    return history_->Seek(KeyAfter(key));
  }

  absl::Status StepData(absl::string_view key) {
    return IsTired() ? StopBefore(key) : TakeData(key);
  }

  absl::Status TakeData(absl::string_view key) {
    RowView row;
    if (absl::Status status = DecodeRow(BytesToScan(*data_, scan_.heads_only), &row); !status.ok())
      return status;
    // A row that has expired at the horizon is garbage, which no scan will ever show again [T-7].
    if (empty_from_.has_value() && !row.ExpiredAt(HorizonOf(scope_))) NoteEmpty();
    if (scan_.rows_max != 0) {
      // A value in a blob file costs nothing to pass.
      const uint64_t steps = StepsOf(key.size() + data_->value_size());
      rows_ += steps > 1 && data_->value_checksum().has_value() ? StepsOf(key.size()) : steps;
    }
    Offer(key, row);
    if (!stopped_) data_->Next();
    return absl::OkStatus();
  }

  void Offer(absl::string_view key, const RowView& row) {
    const uint64_t at = scan_.at;
    if (at == 0 ? row.ExpiredAt(scope_.floor) : row.version > at || row.ExpiredAt(at)) {
      steps_ += StepsOf(key.size() + row.payload.size());
    } else if (at == 0 && row.ExpiredAt(scope_.clock)) {
      result_.refusal = RefuseNotClosed(scope_.clock);
      stopped_ = true;
    } else if (visit_(key, row)) {
      visited_ = true;
    } else {
      result_.resume_key = std::string(key);
      stopped_ = true;
    }
  }

  const RangeScope& scope_;
  const RowScan& scan_;
  const RowVisitor visit_;
  const std::string begin_;
  const std::string end_;
  const std::unique_ptr<EngineIterator> data_;
  std::optional<HistoryCursor> history_;
  // While this is set, only deleted rows and garbage lie between it and `data_`.
  std::optional<std::string> empty_from_;
  uint64_t steps_ = 0;  // Counts the rows that did not live at the version.
  uint64_t rows_ = 0;   // Counts towards RowScan::rows_max.
  bool first_ = true;
  bool visited_ = false;
  bool stopped_ = false;
  RowScanEnd result_;
};

}  // namespace

absl::StatusOr<std::optional<OwnedRow>> TakeRow(std::optional<std::string> row) {
  if (!row) return std::optional<OwnedRow>();
  RowView view;
  if (absl::Status status = DecodeRow(*row, &view); !status.ok()) return status;
  return std::optional<OwnedRow>(Own(view, *std::move(row)));
}

absl::StatusOr<std::optional<OwnedRow>> ReadRow(const RangeScope& scope, absl::string_view key,
                                                uint64_t version, const IndexedBatch& batch) {
  absl::StatusOr<std::optional<std::string>> bytes = batch.Get(DataKey(scope.collection_id, key));
  if (!bytes.ok()) return bytes.status();
  absl::StatusOr<std::optional<OwnedRow>> row = TakeRow(*std::move(bytes));
  if (row.ok() && row->has_value() && (*row)->ExpiredAt(version)) row->reset();
  return row;
}

absl::Status ForEachRow(const RangeScope& scope, absl::string_view start, absl::string_view end,
                        uint64_t version, const IndexedBatch& batch, RowVisitor visit) {
  if (!end.empty() && start >= end) return absl::OkStatus();
  absl::Status decoded;
  const absl::Status walked = batch.ForEachWhile(
      DataKey(scope.collection_id, start), DataEndOf(scope, end),
      [&](absl::string_view key, absl::string_view value) {
        RowView row;
        decoded = DecodeRow(value, &row);
        return decoded.ok() && (row.ExpiredAt(version) || visit(UserKeyOf(key), row));
      });
  return walked.ok() ? decoded : walked;
}

absl::Status ForEachRowHead(const RangeScope& scope, absl::string_view start, absl::string_view end,
                            const IndexedBatch& batch, RowVisitor visit) {
  if (!end.empty() && start >= end) return absl::OkStatus();
  absl::Status decoded;
  const absl::Status walked =
      batch.ForEachHeadWhile(DataKey(scope.collection_id, start), DataEndOf(scope, end),
                             [&](absl::string_view key, absl::string_view head, uint64_t /*size*/) {
                               RowView row;
                               decoded = DecodeRow(head, &row);
                               return decoded.ok() && visit(UserKeyOf(key), row);
                             });
  return walked.ok() ? decoded : walked;
}

absl::StatusOr<std::optional<OwnedRow>> SparingReader::Read(absl::string_view key, uint64_t version,
                                                            uint64_t needed_bytes) {
  if (read_bytes_ >= unspared_bytes_) {
    absl::StatusOr<std::optional<OwnedRow>> row =
        TakeHead(batch_->GetHead(DataKey(scope_.collection_id, key)));
    if (!row.ok() || !row->has_value()) return row;
    if ((*row)->ExpiredAt(version)) return std::optional<OwnedRow>();
    if ((*row)->unread_bytes == 0 || (*row)->payload_size() > needed_bytes) return row;
  }
  absl::StatusOr<std::optional<OwnedRow>> row = ReadRow(scope_, key, /*version=*/0, *batch_);
  if (!row.ok() || !row->has_value()) return row;
  read_bytes_ += (*row)->bytes.size();
  if ((*row)->ExpiredAt(version)) row->reset();
  return row;
}

Outcome RefuseLocked() {
  return {OutcomeCode::kLocked,
          {},
          "a transaction holds a lock on a key of the request: try again; not executed"};
}

Outcome RefuseHistoryGone(uint64_t horizon) {
  return {OutcomeCode::kHistoryGone,
          {},
          absl::StrCat("the history reaches back only to version ", horizon,
                       ": begin with a new snapshot, or give the collection a longer history"),
          "",
          horizon};
}

Outcome RefuseNotClosed(uint64_t version) {
  return {OutcomeCode::kNotClosed,
          {},
          absl::StrCat("the range has not reached version ", version, " yet: try again"),
          "",
          version};
}

absl::StatusOr<RowRead> ReadRowAt(const RangeScope& scope, absl::string_view key, uint64_t at,
                                  const Engine& engine, bool head_only) {
  RowRead read;
  read.refusal = RefuseVersion(scope, at);
  if (read.refusal.has_value()) return read;
  const uint64_t version = at == 0 ? scope.floor : at;
  const Lock* lock = nullptr;
  if (scope.locks != nullptr) {
    lock = scope.locks->BlocksRead(key);
    if (lock == nullptr && at == 0) lock = scope.locks->Overdue(key, scope.floor);
  }
  if (lock != nullptr && (at == 0 || lock->version <= at)) {
    read.refusal = RefuseLocked();
    return read;
  }
  const std::string data_key = DataKey(scope.collection_id, key);
  absl::StatusOr<std::optional<OwnedRow>> row =
      head_only ? TakeHead(engine.GetHead(data_key)) : TakeWhole(engine.Get(data_key));
  if (row.ok() && NeedsHistory(scope, at) && (!row->has_value() || (*row)->version > at)) {
    row = ReadOldValue(scope, key, at, engine, head_only);
  }
  if (!row.ok()) return row.status();
  if (!row->has_value() || (*row)->ExpiredAt(version)) return read;
  if (at == 0 && (*row)->ExpiredAt(scope.clock)) {
    // "Absent" must wait for the log, or the row could come back under a slower clock [T-24].
    read.refusal = RefuseNotClosed(scope.clock);
  } else {
    read.row = *std::move(row);
  }
  return read;
}

absl::StatusOr<RowScanEnd> ScanRowsAt(const RangeScope& scope, const RowScan& scan,
                                      const Engine& engine, RowVisitor visit) {
  RowScanEnd end;
  end.refusal = RefuseVersion(scope, scan.at);
  if (end.refusal.has_value() || (!scan.end.empty() && scan.start >= scan.end)) return end;
  const Lock* const lock =
      scope.locks == nullptr ? nullptr
                             : scope.locks->BlocksScan(scan.start, scan.end, scan.at, scope.floor);
  if (lock == nullptr) return RowScanner(scope, scan, engine, visit).Run();
  if (lock->key > scan.start) {
    RowScan before = scan;
    before.end = lock->key;
    RowScanner scanner(scope, before, engine, visit);
    absl::StatusOr<RowScanEnd> stop = scanner.Run();
    if (!stop.ok() || stop->refusal.has_value() || stop->resume_key.has_value()) return stop;
    if (scanner.visited()) return RowScanEnd{std::nullopt, lock->key};
  }
  return RowScanEnd{RefuseLocked(), std::nullopt};
}

}  // namespace rasputin::kv
