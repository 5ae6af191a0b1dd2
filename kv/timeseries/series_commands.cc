// See series_commands.h.

#include "kv/timeseries/series_commands.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "google/protobuf/arena.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/range_state/apply_once.h"
#include "kv/range_state/session_table.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;
using storage::v1::RollUpCommand;
using storage::v1::RollUpResult;

// In the budget of a roll-up, so many bytes weigh as much as a further row.
constexpr size_t kBytesPerRow = 4096;

Outcome Malformed() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "a command of a time series is malformed: check that all nodes run the same version"};
}

bool IsSeriesOf(const RangeScope& scope, absl::string_view key) {
  return !key.empty() && SeriesOf(key).size() == key.size() && key >= scope.start &&
         (scope.end.empty() || key < scope.end);
}

std::optional<CellFate> RefuseTime(const CellLevels& levels, const RecordedCell& cell,
                                   uint64_t now_ms) {
  if (cell.time_ms() > now_ms + kCellAheadMaxMs) return CellFate::kInFuture;
  if (cell.time_ms() != 0 && levels.LevelFor(cell.time_ms(), now_ms) == levels.size())
    return CellFate::kTooOld;
  return std::nullopt;
}

// Changes the cells of one series after the other, and keeps the heads and their count in step.
// After the first error it reads nothing, and Finish returns that error.
class SeriesEditor {
 public:
  SeriesEditor(const RangeScope& scope, uint64_t version, const CellLevels::List& levels,
               IndexedBatch* batch)
      : scope_(scope),
        version_(version),
        levels_(levels),
        batch_(batch),
        writer_(scope, version, batch) {
    const absl::StatusOr<uint64_t> count =
        DecodeSeriesCount(scope, batch->Get(SeriesCountKey(scope)));
    status_ = count.status();
    count_ = saved_count_ = count.value_or(0);
  }

  void set_count(uint64_t count) { count_ = count; }
  uint32_t removed() const { return removed_; }

  // The bytes of `series` must outlive the editor.
  void Select(absl::string_view series) {
    if (series == series_) return;
    SaveHead();
    series_ = series;
    head_ = SeriesHead();
    const std::optional<OwnedRow> row = Read(series);
    exists_ = row.has_value();
    if (exists_) {
      const absl::StatusOr<SeriesHead> head = SeriesHead::Decode(row->payload());
      status_.Update(head.status());
      head_ = head.value_or(head_);
    }
    saved_head_ = head_;
  }

  CellFate Record(const RecordCommand& command, const RecordedCell& cell) {
    Select(cell.series());
    if (command.replace()) {
      Replace({cell.time_ms(), static_cast<int>(cell.level())}, cell.histogram());
      return CellFate::kRecorded;
    }
    if (const auto refusal = RefuseTime(levels_, cell, now_ms()); refusal.has_value())
      return *refusal;
    if (!exists_ && count_ >= command.series_max()) return CellFate::kTooManySeries;
    const uint64_t time_ms = cell.time_ms() == 0 ? now_ms() : cell.time_ms();
    const int level = levels_.LevelFor(time_ms, now_ms());
    const CellPlace place{levels_.StartOf(level, time_ms), level};
    if (cell.time_ms() != 0) {
      Add(place, cell.histogram());
    } else {
      scratch_.Clear();
      Expect(scratch_.AddEncoded(cell.histogram()));
      scratch_.set_last_time_ms(time_ms);
      Add(place, scratch_.Encode());
    }
    return CellFate::kRecorded;
  }

  // Returns whether the selected series has no due cell left.
  bool RollUp(int64_t* rows_left, RollUpResult* result) {
    for (int level = 0; level < levels_.size() && *rows_left > 0; ++level) {
      if (IsDue(level, head_.oldest_ms[level])) Move(level, TakeDue(level, rows_left), result);
    }
    return head_.DueMs(levels_) > now_ms();
  }

  absl::Status Finish() {
    SaveHead();
    if (count_ != saved_count_)
      batch_->Put(SeriesCountKey(scope_), EncodeSeriesCount(scope_, count_));
    return status_;
  }

 private:
  struct DueCell {
    uint64_t start_ms;
    std::string histogram;
  };

  uint64_t now_ms() const { return version_ >> 16; }
  bool IsDue(int level, uint64_t start_ms) const {
    return levels_.DueMs(level, start_ms) <= now_ms();
  }

  bool Expect(bool well_formed) {
    if (!well_formed) status_.Update(DamagedSeriesRow());
    return well_formed;
  }

  std::optional<OwnedRow> Read(absl::string_view key) {
    if (!status_.ok()) return std::nullopt;
    absl::StatusOr<std::optional<OwnedRow>> row = ReadRow(scope_, key, version_, *batch_);
    status_ = row.status();
    if (!row.ok()) return std::nullopt;
    return *std::move(row);
  }

  bool HasCells() {
    bool found = false;
    status_.Update(ForEachRow(scope_, CellKey(series_, 0, 0), SeriesEnd(series_), version_, *batch_,
                              [&found](absl::string_view, const RowView&) {
                                found = true;
                                return false;
                              }));
    return found;
  }

  // A head has no history, because no read of the past depends on it.
  void SaveHead() {
    // A series may also begin and end within one command.
    const bool ends = std::exchange(has_deleted_, false) && exists_ && !HasCells();
    if (ends) head_ = SeriesHead();
    if (!ends && head_.oldest_ms == saved_head_.oldest_ms) return;
    std::string key = DataKey(scope_.collection_id, series_);
    const std::string payload = head_.Encode();
    if (!payload.empty()) {
      return batch_->Put(std::move(key), EncodeRowHeader({version_}, payload.size()) + payload);
    }
    batch_->Delete(std::move(key));
    ++removed_;
    if (count_ > 0) --count_;
  }

  // Writes the sum of `before`, which may have no bytes, and `histogram`.
  void Write(absl::string_view key, CellPlace place, absl::string_view before,
             absl::string_view histogram) {
    const uint32_t joined = levels_.BucketsJoined(place.level);
    if (before.empty() && joined == 1) {
      status_.Update(writer_.Put(key, {version_}, histogram));
    } else {
      scratch_.Clear();
      if (!Expect(scratch_.Join(joined) && (before.empty() || scratch_.AddEncoded(before)) &&
                  scratch_.AddEncoded(histogram))) {
        return;
      }
      status_.Update(writer_.Put(key, {version_}, scratch_.Encode()));
    }
    head_.oldest_ms[place.level] = std::min(head_.oldest_ms[place.level], place.start_ms);
    if (!std::exchange(exists_, true)) ++count_;
  }

  void Add(CellPlace place, absl::string_view histogram) {
    const std::string key = CellKey(series_, place.start_ms, place.level);
    const std::optional<OwnedRow> before = Read(key);
    Write(key, place, before.has_value() ? before->payload() : "", histogram);
  }

  void Replace(CellPlace place, absl::string_view histogram) {
    const std::string key = CellKey(series_, place.start_ms, place.level);
    if (!histogram.empty()) return Write(key, place, "", histogram);
    status_.Update(writer_.Delete(key, version_).status());
    has_deleted_ = true;
  }

  // Removes the oldest due cells of a level. The first start is always finished, so that each
  // command gets further.
  std::vector<DueCell> TakeDue(int level, int64_t* rows_left) {
    std::vector<DueCell> due;
    const uint64_t from_ms = std::exchange(head_.oldest_ms[level], kNeverMs);
    const auto visit = [&](absl::string_view key, const RowView& row) {
      const std::optional<CellPlace> place = PlaceOfCell(series_, key);
      if (!place.has_value()) return Expect(false);
      if (!IsDue(level, place->start_ms) || (*rows_left <= 0 && place->start_ms > from_ms)) {
        head_.oldest_ms[level] = place->start_ms;
        return false;
      }
      *rows_left -= 1 + static_cast<int64_t>(row.payload.size() / kBytesPerRow);
      if (place->level == level) due.push_back({place->start_ms, std::string(row.payload)});
      return true;
    };
    status_.Update(ForEachRow(scope_, CellKey(series_, from_ms, 0), SeriesEnd(series_), version_,
                              *batch_, visit));
    for (const DueCell& cell : due) {
      status_.Update(writer_.Remove(CellKey(series_, cell.start_ms, level), version_));
    }
    return due;
  }

  // Adds the cells to those of the level that their age belongs to.
  void Move(int from, const std::vector<DueCell>& due, RollUpResult* result) {
    for (auto cell = due.begin(); cell != due.end();) {
      const int level = levels_.LevelFor(cell->start_ms, now_ms(), from + 1);
      if (level == levels_.size()) {
        result->set_cells_expired(result->cells_expired() + 1);
        ++cell;
        continue;
      }
      const uint64_t start_ms = levels_.StartOf(level, cell->start_ms);
      scratch_.Clear();
      for (; cell != due.end() && levels_.StartOf(level, cell->start_ms) == start_ms; ++cell) {
        if (!Expect(scratch_.AddEncoded(cell->histogram))) return;
        result->set_cells_moved(result->cells_moved() + 1);
      }
      Add({start_ms, level}, scratch_.Encode());
    }
  }

  const RangeScope& scope_;
  const uint64_t version_;
  const CellLevels levels_;
  IndexedBatch* const batch_;
  RowWriter writer_;
  absl::Status status_;
  uint64_t count_ = 0;
  uint64_t saved_count_ = 0;
  uint32_t removed_ = 0;
  api::Histogram scratch_;
  // These describe the selected series.
  absl::string_view series_;
  bool exists_ = false;
  bool has_deleted_ = false;  // The series may have lost its last cell.
  SeriesHead head_;
  SeriesHead saved_head_;
};

bool IsValid(const RangeScope& scope, const RecordCommand& command) {
  const CellLevels levels(command.levels());
  if (!levels.AreValid()) return false;
  const bool replaces = command.replace();
  return std::all_of(command.cells().begin(), command.cells().end(), [&](const RecordedCell& cell) {
    if (cell.place() >= api::kRecordCellsMax || !IsSeriesOf(scope, cell.series())) return false;
    if (cell.histogram().empty()) return replaces && levels.Fits(cell.level(), cell.time_ms(), 1);
    const auto summary = api::Histogram::Inspect(cell.histogram());
    if (!summary.has_value()) return false;
    return replaces ? levels.Fits(cell.level(), cell.time_ms(), summary->buckets_joined)
                    : summary->buckets_joined == 1;
  });
}

// Returns a refusal, or as its response the receipt of the request's earlier commands.
absl::StatusOr<Outcome> FindReceipt(const Command& command, const RecordCommand& record,
                                    SessionTable* sessions) {
  if (!command.session.has_value()) return Outcome();
  const RequestId& id = *command.session;
  absl::StatusOr<std::optional<Outcome>> known = AdmitSession(id, command.version, sessions);
  if (known.ok() && !known->has_value())
    known = AnswerRepeat(id.sequence, Operation::kRecord, sessions);
  if (!known.ok()) return known.status();
  if (!known->has_value()) return Outcome();
  Outcome outcome = **std::move(known);
  if (outcome.code != OutcomeCode::kOk ||
      id.issued_at_ms + kIssuedAgeMaxMs > command.version >> 16) {
    return outcome;
  }
  // An old receipt may have gaps: a range had recorded a cell, dropped the idle client, and then
  // merged with a range that still had the receipt for its own cells.
  const absl::string_view receipt = outcome.response.Flatten();
  for (const RecordedCell& cell : record.cells()) {
    if (FateAt(receipt, cell.place()) != CellFate::kUnseen) continue;
    return Outcome{OutcomeCode::kSessionExpired,
                   {},
                   "the request_id is older than 10 minutes, so it is unknown whether all cells "
                   "were recorded: do not repeat it"};
  }
  return outcome;
}

}  // namespace

absl::StatusOr<Outcome> ApplyRecord(const RangeScope& scope, const Command& command,
                                    IndexedBatch* batch) {
  google::protobuf::Arena arena;
  RecordCommand& record = *google::protobuf::Arena::CreateMessage<RecordCommand>(&arena);
  absl::Cord body = command.body;
  if (!record.ParseFromArray(body.Flatten().data(), static_cast<int>(body.size())) ||
      !IsValid(scope, record)) {
    return Malformed();
  }
  SessionTable sessions(scope, command.version, batch);
  absl::StatusOr<Outcome> earlier = FindReceipt(command, record, &sessions);
  if (!earlier.ok() || earlier->code != OutcomeCode::kOk) return earlier;
  std::string receipt(earlier->response);

  if (command.early) record.set_series_max(~uint64_t{0});  // [C-16]
  SeriesEditor editor(scope, command.version, record.levels(), batch);
  for (const RecordedCell& cell : record.cells()) {
    if (FateAt(receipt, cell.place()) != CellFate::kUnseen) continue;
    SetFate(cell.place(), editor.Record(record, cell), &receipt);
  }
  if (absl::Status status = editor.Finish(); !status.ok()) return status;
  if (command.session.has_value())
    sessions.Remember(command.session->sequence, Operation::kRecord, receipt);

  storage::v1::RecordResult result;
  result.set_version(command.version);
  result.set_receipt(std::move(receipt));
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
}

std::optional<EarlyAnswer> AnswerRecordEarly(const RangeScope& scope, const Command& command,
                                             const Engine& engine) {
  RecordCommand record;
  if (!record.ParseFromString(std::string(command.body)) || record.replace() ||
      !IsValid(scope, record))
    return std::nullopt;
  const absl::StatusOr<uint64_t> count =
      DecodeSeriesCount(scope, engine.Get(SeriesCountKey(scope)));
  const uint64_t cells = record.cells_size();
  if (!count.ok() || *count + cells > record.series_max()) return std::nullopt;
  for (const RecordedCell& cell : record.cells()) {
    if (RefuseTime(CellLevels(record.levels()), cell, command.version >> 16).has_value())
      return std::nullopt;
  }
  storage::v1::RecordResult result;
  result.set_version(command.version);
  result.set_early(true);
  return EarlyAnswer{result.SerializeAsString(), cells};
}

absl::StatusOr<Outcome> ApplyRollUp(const RangeScope& scope, const Command& command,
                                    IndexedBatch* batch) {
  RollUpCommand roll_up;
  if (!roll_up.ParseFromString(std::string(command.body)) ||
      !CellLevels(roll_up.levels()).AreValid()) {
    return Malformed();
  }
  for (const std::string& series : roll_up.series()) {
    if (!IsSeriesOf(scope, series)) return Malformed();
  }
  SeriesEditor editor(scope, command.version, roll_up.levels(), batch);
  if (roll_up.sets_count()) editor.set_count(roll_up.series_count());
  RollUpResult result;
  int64_t rows_left = roll_up.rows_max();
  for (const std::string& series : roll_up.series()) {
    editor.Select(series);
    if (!editor.RollUp(&rows_left, &result)) break;
    result.set_series_done(result.series_done() + 1);
    if (--rows_left <= 0) break;
  }
  if (absl::Status status = editor.Finish(); !status.ok()) return status;
  result.set_series_removed(editor.removed());
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
}

}  // namespace rasputin::kv
