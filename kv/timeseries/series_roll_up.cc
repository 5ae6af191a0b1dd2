// See series_roll_up.h.

#include "kv/timeseries/series_roll_up.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/packed_samples.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/cell_chains.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/sample_placing.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {
namespace {

using storage::v1::RollUpResult;

// In the budget of a roll-up, this many bytes weigh as much as a further row.
constexpr size_t kBytesPerRow = 4096;

}  // namespace

bool SeriesRollUp::Run(int64_t* rows_left, RollUpResult* result) {
  for (int level = 0; level < rows_->levels().size() && *rows_left > 0; ++level) {
    if (!rows_->IsDue(level, rows_->head().oldest_ms[level])) continue;
    std::vector<DueCell> due = TakeDue(level, rows_left, result);
    if (rows_->Packs()) MoveSamples(&due, result);
    Move(level, due, result);
  }
  return rows_->head().DueMs(rows_->levels()) > rows_->now_ms();
}

void SeriesRollUp::MoveSamples(std::vector<DueCell>* due, RollUpResult* result) {
  std::vector<api::Sample> samples;
  for (DueCell& cell : *due) {
    if (rows_->IsDue(rows_->levels().last(), cell.start_ms) || !HasSamples(cell.histogram))
      continue;
    scratch_.Clear();
    if (!rows_->Expect(scratch_.AddEncoded(cell.histogram))) return;
    api::MergeSamples(scratch_.TakeSamples(), &samples);
    cell.histogram = scratch_.Encode();
  }
  const size_t emptied =
      std::erase_if(*due, [](const DueCell& cell) { return cell.histogram.empty(); });
  result->set_cells_moved(result->cells_moved() + static_cast<uint32_t>(emptied));
  rows_->AddSamples(rows_->levels().last(), std::move(samples));
}

std::vector<SeriesRollUp::DueCell> SeriesRollUp::TakeDue(int level, int64_t* rows_left,
                                                         RollUpResult* result) {
  std::vector<DueCell> due;
  const uint64_t from_ms = std::exchange(rows_->head().oldest_ms[level], kNeverMs);
  rows_->ForEachCell(from_ms, [&](absl::string_view key, const RowView& row) {
    const std::optional<CellPlace> place = PlaceOfCell(rows_->series(), key);
    if (!place.has_value()) return rows_->Expect(false);
    // Samples are in the last level from the start, and would make this one due again and again.
    const bool is_passed =
        rows_->Packs() && place->level == rows_->levels().last() && level != rows_->levels().last();
    if ((!rows_->IsDue(level, place->start_ms) && !is_passed) ||
        (*rows_left <= 0 && place->start_ms > from_ms)) {
      rows_->head().oldest_ms[level] = place->start_ms;
      return false;
    }
    *rows_left -= 1 + static_cast<int64_t>(row.payload.size() / kBytesPerRow);
    if (place->level != level && !(rows_->Packs() && level == rows_->levels().last())) return true;
    if (row.is_filled && row.version > moves_filled_until_) {
      rows_->head().oldest_ms[level] = place->start_ms;
      *rows_left = 0;
      result->set_met_fill_at(rows_->version());
      return false;
    }
    due.push_back({place->start_ms, place->level, std::string(row.payload)});
    return true;
  });
  for (const DueCell& cell : due) {
    rows_->Note(rows_->writer().Remove(CellKey(rows_->series(), cell.start_ms, cell.level),
                                       rows_->version()));
  }
  return due;
}

void SeriesRollUp::Move(int from, const std::vector<DueCell>& due, RollUpResult* result) {
  for (auto cell = due.begin(); cell != due.end();) {
    const int level = rows_->levels().LevelFor(cell->start_ms, rows_->now_ms(), from + 1);
    if (level == rows_->levels().size()) {
      result->set_cells_expired(result->cells_expired() + 1);
      rows_->DropLastPoints((cell++)->histogram);
      continue;
    }
    const uint64_t start_ms = rows_->levels().StartOf(level, cell->start_ms);
    const std::string key = CellKey(rows_->series(), start_ms, level);
    const auto first = cell;
    bool has_points = false;
    scratch_.Clear();
    for (; cell != due.end() && rows_->levels().StartOf(level, cell->start_ms) == start_ms;
         ++cell) {
      if (!rows_->Expect(scratch_.AddEncoded(cell->histogram))) return;
      has_points |= !scratch_.points().empty();
      scratch_.set_points("");
      result->set_cells_moved(result->cells_moved() + 1);
    }
    const std::string sum = scratch_.Encode();
    const api::MetricKind kind = scratch_.kind();
    const std::string unit = scratch_.unit();
    rows_->Load(key, {start_ms, level}, &scratch_);
    if (!sum.empty() && !rows_->Expect(scratch_.AddEncoded(sum))) return;
    if (has_points) {
      scratch_.Describe(kind, unit);
      scratch_.set_points(MovePoints(scratch_.points(), absl::MakeSpan(&*first, cell - first)));
    }
    if (!rows_->Packs()) scratch_.Thin();
    rows_->Write(key, {start_ms, level}, scratch_.Encode());
  }
}

// Points that stay expire with the last level.
std::string SeriesRollUp::MovePoints(std::string points, absl::Span<const DueCell> due) {
  std::vector<api::EncodedCell> cells(due.size());
  std::vector<absl::string_view> more;
  for (size_t i = 0; i < due.size(); ++i) {
    rows_->Expect(api::SplitCell(due[i].histogram, &cells[i]));
    more.push_back(cells[i].points);
  }
  const std::optional<size_t> moved = RollUpPoints(more, &points);
  rows_->Expect(moved.has_value());
  for (size_t i = moved.value_or(due.size()); i < due.size() && rows_->ok(); ++i) {
    if (more[i].empty()) continue;
    api::Histogram stays;
    rows_->Expect(stays.Join(cells[i].counted.buckets_joined));
    stays.Describe(cells[i].kind, cells[i].unit);
    stays.set_points(std::string(more[i]));
    const std::string key = CellKey(rows_->series(), due[i].start_ms, due[i].level);
    rows_->Note(rows_->writer().Put(key, {rows_->version()}, stays.Encode()));
    uint64_t& swept_from_ms = rows_->head().oldest_ms[rows_->levels().last()];
    swept_from_ms =
        std::min(swept_from_ms, rows_->levels().StartOf(rows_->levels().last(), due[i].start_ms));
  }
  return points;
}

}  // namespace rasputin::kv
