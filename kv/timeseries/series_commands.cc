// See series_commands.h.

#include "kv/timeseries/series_commands.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/series.h"
#include "google/protobuf/arena.h"
#include "kv/range_state/apply_once.h"
#include "kv/range_state/session_table.h"
#include "kv/timeseries/handover_fence.h"
#include "kv/timeseries/label_index.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_deletion.h"
#include "kv/timeseries/series_editor.h"
#include "kv/timeseries/series_roll_up.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;
using storage::v1::RollUpCommand;
using storage::v1::RollUpResult;

Outcome Malformed() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "a command of a time series is malformed: check that all nodes run the same version"};
}

bool IsSeriesOf(const RangeScope& scope, absl::string_view key) {
  return IsSeriesKey(key) && key >= scope.start && (scope.end.empty() || key < scope.end);
}

bool IsValid(const RangeScope& scope, const RecordCommand& command) {
  const CellLevels levels(command.levels());
  if (!levels.AreValid() || (command.by_identity() && !command.keeps_points())) return false;
  const bool replaces = command.replace();
  std::vector<api::Sample> piece;
  return std::all_of(command.cells().begin(), command.cells().end(), [&](const RecordedCell& cell) {
    if (cell.place() >= api::kRecordCellsMax || !IsSeriesOf(scope, cell.series())) return false;
    if (command.has_handover()) {
      return command.packs() && !replaces && api::UnpackSamples(cell.histogram(), &piece) &&
             piece.back().time_ms <= kCellTimeMaxMs;
    }
    if (cell.stream() != 0) return command.new_format() && !replaces && cell.time_ms() != 0;
    if (cell.histogram().empty()) return replaces && levels.Fits(cell.level(), cell.time_ms(), 1);
    const auto summary = api::Histogram::Inspect(cell.histogram());
    if (!summary.has_value() || (summary->format == api::CellFormat::kPacked && !command.packs()))
      return false;
    if (api::HasPoints(cell.histogram()) &&
        !(replaces && command.keeps_points() && HasSoundPoints(cell.histogram())))
      return false;
    return replaces ? levels.Fits(cell.level(), cell.time_ms(), summary->buckets_joined)
                    : summary->buckets_joined == 1;
  });
}

SeriesFormat FormatOfRecord(const RecordCommand& command) {
  if (command.keeps_points()) return SeriesFormat::kPoints;
  if (command.packs()) return SeriesFormat::kPacked;
  return command.new_format() ? SeriesFormat::kNewest : SeriesFormat::kFirst;
}

// Returns a refusal, or as its response the receipt of the request's earlier commands.
absl::StatusOr<Outcome> FindReceipt(const Command& command, const RecordCommand& record,
                                    SessionTable* sessions) {
  if (!command.session.has_value()) return Outcome();
  const RequestId& id = *command.session;
  absl::StatusOr<std::optional<Outcome>> known = AdmitSession(id, command.version, sessions);
  if (known.ok() && !known->has_value())
    known = AnswerRepeat(id.sequence, Operation::kRecord, sessions, record.fingerprint());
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
  RecordCommand& record = *RecordCommand::default_instance().New(&arena);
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
  SelectedSeries rows(scope, command.version, record.levels(), FormatOfRecord(record), batch);
  SeriesEditor editor(&rows);
  storage::v1::RecordResult result;
  for (const RecordedCell& cell : record.cells()) {
    if (FateAt(receipt, cell.place()) != CellFate::kUnseen) continue;
    CellFate fate = editor.Record(record, cell);
    if (fate == CellFate::kLeftOut && !record.keeps_points()) {
      result.add_left_out(cell.place());
      fate = CellFate::kRecorded;
    }
    SetFate(cell.place(), fate, &receipt);
  }
  if (absl::Status status = rows.Finish(); !status.ok()) return status;
  for (const RecordedCell& cell : record.cells()) {
    absl::Status status = PutFence(scope, cell.series(), record.drained(),
                                   /*is_early=*/record.keeps_points(), command.version, batch);
    if (!status.ok()) return status;
  }
  if (command.session.has_value())
    sessions.Remember(command.session->sequence, Operation::kRecord, receipt, record.fingerprint());

  result.set_version(command.version);
  result.set_receipt(std::move(receipt));
  result.mutable_baselines()->Add(editor.baselines().begin(), editor.baselines().end());
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
}

std::optional<LeaderOnlyAck> AckRecordLeaderOnly(const RangeScope& scope, const Command& command,
                                                 const Engine& engine) {
  RecordCommand record;
  if (!record.ParseFromString(std::string(command.body)) || record.replace() ||
      !IsValid(scope, record))
    return std::nullopt;
  if (!HasRoomForSeries(scope, record, engine)) return std::nullopt;
  const uint64_t cells = record.cells_size();
  for (const RecordedCell& cell : record.cells()) {
    // Only its cell can tell whether a total will be stored.
    if (cell.stream() != 0 && !cell.has_share_start_ms()) return std::nullopt;
    if (RefuseTime(CellLevels(record.levels()), cell, command.version >> 16, command.unconfirmed_ms)
            .has_value())
      return std::nullopt;
  }
  storage::v1::RecordResult result;
  result.set_version(command.version);
  result.set_early(true);
  return LeaderOnlyAck{result.SerializeAsString(), cells};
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
  RollUpResult result;
  if (roll_up.has_index_from()) {
    absl::StatusOr<std::string> end =
        WriteIndexPage(scope, roll_up.index_from(), roll_up.rows_max(), batch);
    if (!end.ok()) return end.status();
    result.set_index_end(*std::move(end));
    return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
  }
  SelectedSeries rows(scope, command.version, roll_up.levels(),
                      roll_up.packs() ? SeriesFormat::kPacked : SeriesFormat::kFirst, batch);
  SeriesRollUp mover(&rows, roll_up.levels_confirmed());
  rows.counts().Correct(roll_up);
  int64_t rows_left = roll_up.rows_max();
  for (const std::string& series : roll_up.series()) {
    rows.Select(series);
    if (!mover.Run(&rows_left, &result)) break;
    result.set_series_done(result.series_done() + 1);
    if (--rows_left <= 0) break;
  }
  if (absl::Status status = rows.Finish(); !status.ok()) return status;
  result.set_series_removed(rows.removed());
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
}

absl::StatusOr<Outcome> ApplyDeleteSeries(const RangeScope& scope, const Command& command,
                                          IndexedBatch* batch) {
  storage::v1::DeleteSeriesCommand deletion;
  if (!deletion.ParseFromString(std::string(command.body))) return Malformed();
  for (const std::string& series : deletion.series()) {
    if (!IsSeriesOf(scope, series)) return Malformed();
  }
  const auto result = DeleteSeries(scope, command.version, deletion, batch);
  if (!result.ok()) return result.status();
  return Outcome{OutcomeCode::kOk, absl::Cord(result->SerializeAsString()), {}};
}

}  // namespace rasputin::kv
