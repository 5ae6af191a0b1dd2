// See series_editor.h.

#include "kv/timeseries/series_editor.h"

#include <cstdint>
#include <optional>

#include "kv/timeseries/running_total.h"
#include "kv/timeseries/sample_placing.h"

namespace rasputin::kv {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;

}  // namespace

std::optional<CellFate> RefuseTime(const CellLevels& levels, const RecordedCell& cell,
                                   uint64_t now_ms, uint64_t unconfirmed_ms) {
  if (cell.time_ms() > now_ms + unconfirmed_ms + kCellAheadMaxMs) return CellFate::kInFuture;
  if (cell.time_ms() != 0 && levels.LevelFor(cell.time_ms(), now_ms) == levels.size())
    return CellFate::kTooOld;
  return std::nullopt;
}

CellFate SeriesEditor::Record(const RecordCommand& command, const RecordedCell& cell) {
  rows_->Select(cell.series());
  const CellLevels& levels = rows_->levels();
  const uint64_t now_ms = rows_->now_ms();
  const auto fate = [](bool stored) { return stored ? CellFate::kRecorded : CellFate::kLeftOut; };
  const bool is_total = cell.stream() != 0 && !cell.has_share_start_ms();
  is_total ? rows_->FlushPointsIfMany() : rows_->FlushPoints();
  if (command.replace()) return fate(Replace(command, cell));
  if (command.has_handover()) {
    if (!rows_->exists() || !command.serves_deletion())
      values_.AddPiece(command.handover(), cell.histogram());
    return CellFate::kRecorded;
  }
  // [C-56] A restore hands over what waited in the journal, so no limit applies here either.
  if (command.keeps_samples() && rows_->keeps_points() && HasSamples(cell.histogram())) {
    values_.AddSamplesOf(levels.last(), cell.histogram());
    return CellFate::kRecorded;
  }
  if (const auto refusal = RefuseTime(levels, cell, now_ms, rows_->scope().unconfirmed_ms))
    return *refusal;
  if (!rows_->exists() && !rows_->counts().Admits(rows_->series(), command))
    return CellFate::kTooManySeries;
  const uint64_t time_ms = cell.time_ms() == 0 ? now_ms + rows_->scope().lead_ms : cell.time_ms();
  const int level = levels.LevelFor(time_ms, now_ms);
  const CellPlace place{levels.StartOf(level, time_ms), level};
  if (is_total && command.by_identity()) return totals_.Record(place, cell);
  if (is_total) return fate(ReplayTotal(place, cell));
  if (cell.stream() != 0) return fate(values_.AddShare(cell));
  values_.Record(place, time_ms, cell);
  return CellFate::kRecorded;
}

bool SeriesEditor::Replace(const RecordCommand& command, const RecordedCell& cell) {
  const CellPlace place{cell.time_ms(), static_cast<int>(cell.level())};
  if (!replacer_.has_value()) replacer_.emplace(rows_);
  if (command.by_identity() && !command.keeps_recorded())
    return replacer_->Replace(place, cell.histogram(), /*joins=*/command.keeps_samples());
  if (command.keeps_recorded() && replacer_->MayOverlapLiveStream(cell.histogram())) return false;
  if (!replay_replacer_.has_value()) replay_replacer_.emplace(rows_, &Replay());
  return replay_replacer_->Replace(place, cell.histogram(), command);
}

// [C-58] A node may learn of cluster version 16 later than another. Its total would go into a chain
// that knows nothing of what the stream's own has counted.
bool SeriesEditor::ReplayTotal(CellPlace place, const RecordedCell& cell) {
  if (rows_->head().is_by_identity) {
    storage::v1::RunningTotal total;
    if (DecodeTotal(cell.total(), &total) && total.lineage() != 0) return false;
  }
  return Replay().Record(place, cell);
}

ReplayTotals& SeriesEditor::Replay() {
  if (!replay_totals_.has_value()) replay_totals_.emplace(rows_, &baselines_);
  return *replay_totals_;
}

}  // namespace rasputin::kv
