// See selected_series.h.

#include "kv/timeseries/selected_series.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/format/key.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/sample_placing.h"

namespace rasputin::kv {
namespace {

constexpr size_t kSweptStreamsMax = 16'384;

}  // namespace

SelectedSeries::SelectedSeries(const RangeScope& scope, uint64_t version,
                               const CellLevels::List& levels, SeriesFormat format,
                               IndexedBatch* batch)
    : scope_(scope),
      version_(version),
      levels_(levels),
      format_(format),
      batch_(batch),
      writer_(scope, version, batch),
      counts_(scope, batch) {}

void SelectedSeries::Select(absl::string_view series) {
  if (series == series_) return;
  SaveHead();
  series_ = series;
  head_ = SeriesHead();
  saved_head_.clear();
  const std::optional<OwnedRow> row = Read(series);
  exists_ = row.has_value();
  if (!exists_) return;
  saved_head_.assign(row->payload().data(), row->payload().size());
  absl::StatusOr<SeriesHead> head = SeriesHead::Decode(saved_head_);
  status_.Update(head.status());
  if (head.ok()) head_ = *std::move(head);
}

absl::Status SelectedSeries::Finish() {
  SaveHead();
  return status_.ok() ? counts_.Finish() : status_;
}

bool SelectedSeries::Expect(bool well_formed) {
  if (!well_formed) status_.Update(DamagedSeriesRow());
  return well_formed;
}

std::optional<OwnedRow> SelectedSeries::Read(absl::string_view key) {
  if (!status_.ok()) return std::nullopt;
  absl::StatusOr<std::optional<OwnedRow>> row = ReadRow(scope_, key, version_, *batch_);
  status_ = row.status();
  if (!row.ok()) return std::nullopt;
  return *std::move(row);
}

void SelectedSeries::ForEachCell(uint64_t from_ms, RowVisitor visit) {
  status_.Update(ForEachRow(scope_, CellKey(series_, from_ms, 0), CellsEnd(series_), version_,
                            *batch_, visit));
}

void SelectedSeries::SaveHead() {
  FlushPoints();
  // A series may also begin and end within one command.
  if (!std::exchange(exists_, false)) return;
  if (std::exchange(has_deleted_, false)) {
    bool has_cells = false;
    ForEachCell(0, [&has_cells](absl::string_view, const RowView&) {
      has_cells = true;
      return false;
    });
    if (!has_cells) head_.oldest_ms.fill(kNeverMs);
  }
  const std::string payload = head_.Encode();
  if (!payload.empty()) {
    if (payload != saved_head_) PutHiddenRow(scope_, series_, version_, payload, batch_);
    return;
  }
  batch_->Delete(DataKey(scope_.collection_id, series_));
  if (head_.newest_ms != kNeverMs) DropStreams(0, ~size_t{0}, /*only_expired=*/false);
  ++removed_;
  counts_.Remove(series_);
}

void SelectedSeries::NoteNewest(uint64_t start_ms) {
  if (head_.newest_ms != kNeverMs) {
    head_.newest_ms = std::max(head_.newest_ms, start_ms);
    return;
  }
  if (format_ == SeriesFormat::kFirst) return;
  head_.newest_ms = start_ms;
  if (!exists_) return;
  ForEachCell(start_ms, [this](absl::string_view key, const RowView&) {
    const std::optional<CellPlace> place = PlaceOfCell(series_, key);
    if (place.has_value()) head_.newest_ms = place->start_ms;
    return Expect(place.has_value());
  });
}

const StreamLastPoint* SelectedSeries::FindLastPoint(uint64_t stream) {
  if (head_.last_point.stream == stream) return &head_.last_point;
  const std::optional<OwnedRow> row = Read(StreamKey(series_, stream));
  if (!row.has_value()) return nullptr;
  std::optional<StreamLastPoint> last_point = StreamLastPoint::Decode(row->payload());
  if (!Expect(last_point.has_value())) return nullptr;
  row_last_point_ = *std::move(last_point);
  return &row_last_point_;
}

// A new stream takes the place in the head, because it usually follows one that has ended.
void SelectedSeries::SetLastPoint(const StreamLastPoint* found, uint64_t stream, uint64_t time_ns,
                                  absl::string_view total) {
  if (found == nullptr && head_.last_point.stream != 0) PutLastPointRow(head_.last_point);
  StreamLastPoint& last_point = found == &row_last_point_ ? row_last_point_ : head_.last_point;
  last_point.stream = stream;
  last_point.time_ns = time_ns;
  last_point.total.assign(total.data(), total.size());
  last_point.fall.reset();
  if (found == &row_last_point_) PutLastPointRow(last_point);
}

void SelectedSeries::SetFall(const StreamLastPoint& found, StreamFall fall) {
  StreamLastPoint& last_point = &found == &row_last_point_ ? row_last_point_ : head_.last_point;
  last_point.fall = std::move(fall);
  if (&found == &row_last_point_) PutLastPointRow(last_point);
}

void SelectedSeries::PutLastPointRow(const StreamLastPoint& last_point) {
  std::string payload;
  last_point.AppendTo(&payload);
  PutHiddenRow(scope_, StreamKey(series_, last_point.stream), version_, payload, batch_);
}

std::optional<StreamLastPoint> SelectedSeries::SearchLastPoints(
    absl::FunctionRef<bool(const StreamLastPoint&)> is_wanted, size_t rows_max) {
  const auto accepts = [&](const StreamLastPoint& last_point) {
    return last_point.stream != 0 && is_wanted(last_point);
  };
  if (!exists_ && !placer_.has_value()) return std::nullopt;
  if (accepts(head_.last_point)) return head_.last_point;
  std::optional<StreamLastPoint> wanted;
  const auto visit = [&](absl::string_view, const RowView& row) {
    std::optional<StreamLastPoint> last_point = StreamLastPoint::Decode(row.payload);
    if (!Expect(last_point.has_value())) return false;
    if (accepts(*last_point)) wanted = std::move(last_point);
    return !wanted.has_value() && --rows_max > 0;
  };
  status_.Update(
      ForEachRow(scope_, StreamKey(series_, 0), SeriesEnd(series_), version_, *batch_, visit));
  return wanted;
}

std::vector<api::LastPoint> SelectedSeries::ListLastPoints(const api::Histogram& cell) {
  std::vector<api::LastPoint> last_points = cell.last_points();
  Expect(ListNewestPoints(cell.points(), &last_points));
  return last_points;
}

void SelectedSeries::DropLastPoints(absl::string_view histogram) {
  if (head_.newest_ms == kNeverMs) return;
  api::Histogram cell;
  if (!Expect(cell.AddEncoded(histogram))) return;
  std::vector<api::LastPoint> last_points = ListLastPoints(cell);
  Expect(ListGuests(cell.points(), &last_points));
  for (const api::LastPoint& last_point : last_points) {
    const StreamLastPoint* const found = FindLastPoint(last_point.stream);
    if (found == nullptr || found->time_ns > last_point.time_ns) continue;
    if (found == &head_.last_point) {
      head_.last_point = StreamLastPoint();
    } else {
      batch_->Delete(DataKey(scope_.collection_id, StreamKey(series_, last_point.stream)));
    }
  }
  // A full cell has forgotten last points. Their rows are searched from a place that differs each
  // time.
  if (histogram.size() + api::kLastPointStateBytesMax > api::kLastPointsBytesMax)
    DropStreams(version_ * 0x9e3779b97f4a7c15, kSweptStreamsMax, /*only_expired=*/true);
}

void SelectedSeries::DropStreams(uint64_t first_stream, size_t rows_max, bool only_expired) {
  std::vector<std::string> keys;
  const auto visit = [&](absl::string_view key, const RowView& row) {
    const std::optional<StreamLastPoint> last_point = StreamLastPoint::Decode(row.payload);
    if (!Expect(last_point.has_value())) return false;
    if (!only_expired || IsDue(levels_.last(), last_point->time_ns / kPointNsPerMs))
      keys.push_back(DataKey(scope_.collection_id, key));
    return --rows_max > 0;
  };
  status_.Update(ForEachRow(scope_, StreamKey(series_, first_stream), SeriesEnd(series_), version_,
                            *batch_, visit));
  for (std::string& key : keys) batch_->Delete(std::move(key));
}

void SelectedSeries::Write(absl::string_view key, CellPlace place, absl::string_view histogram,
                           CellOrigin origin) {
  if (!status_.ok()) return;
  status_ = writer_.Put(
      key, {.version = version_, .is_filled = origin.is_filled, .is_shared = origin.is_shared},
      histogram);
  head_.oldest_ms[place.level] = std::min(head_.oldest_ms[place.level], place.start_ms);
  NoteNewest(place.start_ms);
  if (!std::exchange(exists_, true))
    counts_.Add(series_, /*by_metric=*/format_ != SeriesFormat::kFirst);
}

void SelectedSeries::Load(absl::string_view key, CellPlace place, api::Histogram* cell) {
  const std::optional<OwnedRow> before = IsNew(place) ? std::nullopt : Read(key);
  cell->Clear();
  Expect(cell->Join(levels_.BucketsJoined(place.level)) &&
         (!before.has_value() || cell->AddEncoded(before->payload())));
}

// It leaves the last points, because a restore repeats a roll-up as writes and deletions in any
// order.
void SelectedSeries::Delete(absl::string_view key) {
  status_.Update(writer_.Delete(key, version_).status());
  has_deleted_ = exists_;
}

void SelectedSeries::AddSamples(int level, std::vector<api::Sample> samples) {
  if (samples.empty() || !status_.ok()) return;
  const uint64_t last_ms = samples.back().time_ms;
  const auto placed =
      PlaceSamples(levels_, exists_ ? &head_ : nullptr, level, std::move(samples), keeps_points(),
                   [this](CellPlace place) {
                     const std::optional<OwnedRow> row = Read(KeyOf(place));
                     return row.has_value() ? std::string(row->payload()) : std::string();
                   });
  if (!Expect(placed.has_value()) || placed->empty()) return;
  head_.packed_until_ms = std::max(head_.packed_until_ms, last_ms);
  for (const auto& [place, payload] : *placed) {
    const uint64_t oldest_ms = head_.oldest_ms[place.level];
    Write(KeyOf(place), place, payload);
    // What has found no room in the last level expires with that, and is not due before.
    if (level == levels_.last() && place.level != level) head_.oldest_ms[place.level] = oldest_ms;
  }
}

PointPlacer& SelectedSeries::Placer() {
  if (!placer_.has_value())
    placer_.emplace(scope_, version_, levels_, *batch_, series_, exists_ ? &head_ : nullptr);
  return *placer_;
}

void SelectedSeries::FlushPoints() {
  if (!placer_.has_value()) return;
  std::vector<PlacedCell> changed;
  status_.Update(placer_->Finish(&changed));
  for (const auto& [place, payload] : changed) {
    // [C-57] Points change no plain value, so a fill may go on replacing those.
    const RowHeader before = placer_->HeaderOf(place);
    Write(KeyOf(place), place, payload,
          {before.is_filled, before.is_filled && (before.is_shared || !fills_)});
  }
  placer_.reset();
}

void SelectedSeries::DiscardPoints() {
  std::vector<PlacedCell> discarded;
  status_.Update(Placer().Finish(&discarded));
  placer_.reset();
}

}  // namespace rasputin::kv
