// See series_editor.h.

#include "kv/timeseries/series_editor.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/packed_samples.h"
#include "kv/format/key.h"
#include "kv/timeseries/cell_chains.h"
#include "kv/timeseries/handover_fence.h"
#include "kv/timeseries/journal_commands.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/sample_placing.h"

namespace rasputin::kv {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;
using storage::v1::RollUpResult;

// In the budget of a roll-up, so many bytes weigh as much as a further row.
constexpr size_t kBytesPerRow = 4096;
constexpr size_t kSweptStreamsMax = 16'384;

bool HasSamples(absl::string_view histogram) {
  api::EncodedCell cell;
  return api::SplitCell(histogram, &cell) && !cell.samples.empty();
}

}  // namespace

std::optional<CellFate> RefuseTime(const CellLevels& levels, const RecordedCell& cell,
                                   uint64_t now_ms, uint64_t unconfirmed_ms) {
  if (cell.time_ms() > now_ms + unconfirmed_ms + kCellAheadMaxMs) return CellFate::kInFuture;
  if (cell.time_ms() != 0 && levels.LevelFor(cell.time_ms(), now_ms) == levels.size())
    return CellFate::kTooOld;
  return std::nullopt;
}

SeriesEditor::SeriesEditor(const RangeScope& scope, uint64_t version,
                           const CellLevels::List& levels, IndexedBatch* batch)
    : scope_(scope),
      version_(version),
      levels_(levels),
      batch_(batch),
      writer_(scope, version, batch),
      counts_(scope, batch) {}

void SeriesEditor::Select(absl::string_view series) {
  if (series == series_) return;
  SaveHead();
  series_ = series;
  head_ = SeriesHead();
  saved_head_.clear();
  first_points_.reset();
  const std::optional<OwnedRow> row = Read(series);
  exists_ = row.has_value();
  if (!exists_) return;
  saved_head_.assign(row->payload().data(), row->payload().size());
  absl::StatusOr<SeriesHead> head = SeriesHead::Decode(saved_head_);
  status_.Update(head.status());
  if (head.ok()) head_ = *std::move(head);
}

CellFate SeriesEditor::Record(const RecordCommand& command, const RecordedCell& cell) {
  Select(cell.series());
  const auto fate = [](bool stored) { return stored ? CellFate::kRecorded : CellFate::kLeftOut; };
  const bool is_total = cell.stream() != 0 && !cell.has_share_start_ms();
  if (placer_.has_value() && (!is_total || placer_->is_full())) FlushPoints();
  if (command.replace()) {
    return fate(
        Replace({cell.time_ms(), static_cast<int>(cell.level())}, cell.histogram(), command));
  }
  if (command.has_handover()) {
    if (!exists_ || !command.serves_deletion()) AddPiece(command.handover(), cell.histogram());
    return CellFate::kRecorded;
  }
  // [C-56] A restore hands over what waited in the journal, so no limit applies here either.
  if (command.keeps_samples() && keeps_points_ && HasSamples(cell.histogram())) {
    scratch_.Clear();
    Expect(scratch_.AddEncoded(cell.histogram()));
    AddSamples(levels_.last(), scratch_.TakeSamples());
    return CellFate::kRecorded;
  }
  if (const auto refusal = RefuseTime(levels_, cell, now_ms(), scope_.unconfirmed_ms);
      refusal.has_value())
    return *refusal;
  if (!exists_ && !counts_.Admits(series_, command)) return CellFate::kTooManySeries;
  const uint64_t time_ms = cell.time_ms() == 0 ? now_ms() + scope_.lead_ms : cell.time_ms();
  const int level = levels_.LevelFor(time_ms, now_ms());
  const CellPlace place{levels_.StartOf(level, time_ms), level};
  if (is_total && (keeps_points_ || HasSharedChain(cell))) return fate(KeepPoint(place, cell));
  if (is_total) {
    FlushPoints();
    return fate(CountPoint(place, cell, /*may_continue=*/true));
  }
  if (cell.stream() != 0) return fate(AddShare(cell));
  if (Packs() && HasSamples(cell.histogram())) {
    scratch_.Clear();
    Expect(scratch_.AddEncoded(cell.histogram()));
    // A subscriber would get a whole block's samples again with each new one.
    AddSamples(IsBypassed(scope_, version_) ? level : levels_.last(), scratch_.TakeSamples());
  } else if (cell.time_ms() != 0 && level > 0) {
    AddLate(place, cell);
  } else if (cell.time_ms() != 0) {
    Add(place, cell.histogram());
  } else {
    scratch_.Clear();
    Expect(scratch_.AddEncoded(cell.histogram()));
    scratch_.set_last_time_ms(time_ms);
    Add(place, scratch_.Encode());
  }
  return CellFate::kRecorded;
}

bool SeriesEditor::RollUp(int64_t* rows_left, RollUpResult* result) {
  for (int level = 0; level < levels_.size() && *rows_left > 0; ++level) {
    if (!IsDue(level, head_.oldest_ms[level])) continue;
    std::vector<DueCell> due = TakeDue(level, rows_left, result);
    if (Packs()) MoveSamples(&due, result);
    Move(level, due, result);
  }
  return head_.DueMs(levels_) > now_ms();
}

absl::Status SeriesEditor::Finish() {
  SaveHead();
  return status_.ok() ? counts_.Finish() : status_;
}

bool SeriesEditor::Expect(bool well_formed) {
  if (!well_formed) status_.Update(DamagedSeriesRow());
  return well_formed;
}

std::optional<OwnedRow> SeriesEditor::Read(absl::string_view key) {
  if (!status_.ok()) return std::nullopt;
  absl::StatusOr<std::optional<OwnedRow>> row = ReadRow(scope_, key, version_, *batch_);
  status_ = row.status();
  if (!row.ok()) return std::nullopt;
  return *std::move(row);
}

void SeriesEditor::ForEachCell(uint64_t from_ms, RowVisitor visit) {
  status_.Update(ForEachRow(scope_, CellKey(series_, from_ms, 0), CellsEnd(series_), version_,
                            *batch_, visit));
}

void SeriesEditor::SaveHead() {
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

void SeriesEditor::NoteNewest(uint64_t start_ms) {
  if (head_.newest_ms != kNeverMs) {
    head_.newest_ms = std::max(head_.newest_ms, start_ms);
    return;
  }
  if (!new_format_) return;
  head_.newest_ms = start_ms;
  if (!exists_) return;
  ForEachCell(start_ms, [this](absl::string_view key, const RowView&) {
    const std::optional<CellPlace> place = PlaceOfCell(series_, key);
    if (place.has_value()) head_.newest_ms = place->start_ms;
    return Expect(place.has_value());
  });
}

const StreamMark* SeriesEditor::FindMark(uint64_t stream) {
  if (head_.mark.stream == stream) return &head_.mark;
  const std::optional<OwnedRow> row = Read(StreamKey(series_, stream));
  if (!row.has_value()) return nullptr;
  std::optional<StreamMark> mark = StreamMark::Decode(row->payload());
  if (!Expect(mark.has_value())) return nullptr;
  row_mark_ = *std::move(mark);
  return &row_mark_;
}

// A new stream takes the place in the head, because it usually follows one that has ended.
void SeriesEditor::SetMark(const StreamMark* found, uint64_t stream, uint64_t time_ns,
                           absl::string_view total) {
  const auto put_row = [this](const StreamMark& mark) {
    std::string payload;
    mark.AppendTo(&payload);
    PutHiddenRow(scope_, StreamKey(series_, mark.stream), version_, payload, batch_);
  };
  if (found == nullptr && head_.mark.stream != 0) put_row(head_.mark);
  StreamMark& mark = found == &row_mark_ ? row_mark_ : head_.mark;
  mark.stream = stream;
  mark.time_ns = time_ns;
  mark.total.assign(total.data(), total.size());
  if (found == &row_mark_) put_row(mark);
}

std::vector<api::Mark> SeriesEditor::ListMarks() {
  std::vector<api::Mark> marks = scratch_.marks();
  Expect(ListNewestPoints(scratch_.points(), &marks));
  return marks;
}

void SeriesEditor::DropMarks(absl::string_view histogram) {
  if (head_.newest_ms == kNeverMs) return;
  scratch_.Clear();
  if (!Expect(scratch_.AddEncoded(histogram))) return;
  std::vector<api::Mark> marks = ListMarks();
  Expect(ListGuests(scratch_.points(), &marks));
  for (const api::Mark& mark : marks) {
    const StreamMark* const found = FindMark(mark.stream);
    if (found == nullptr || found->time_ns > mark.time_ns) continue;
    if (found == &head_.mark) {
      head_.mark = StreamMark();
    } else {
      batch_->Delete(DataKey(scope_.collection_id, StreamKey(series_, mark.stream)));
    }
  }
  // A full cell has forgotten marks. Their rows are searched from a place that differs each time.
  if (histogram.size() + api::kMarkStateBytesMax > api::kMarksBytesMax)
    DropStreams(version_ * 0x9e3779b97f4a7c15, kSweptStreamsMax, /*only_expired=*/true);
}

void SeriesEditor::DropStreams(uint64_t first_stream, size_t rows_max, bool only_expired) {
  std::vector<std::string> keys;
  const auto visit = [&](absl::string_view key, const RowView& row) {
    const std::optional<StreamMark> mark = StreamMark::Decode(row.payload);
    if (!Expect(mark.has_value())) return false;
    if (!only_expired || IsDue(levels_.last(), mark->time_ns / kPointNsPerMs))
      keys.push_back(DataKey(scope_.collection_id, key));
    return --rows_max > 0;
  };
  status_.Update(ForEachRow(scope_, StreamKey(series_, first_stream), SeriesEnd(series_), version_,
                            *batch_, visit));
  for (std::string& key : keys) batch_->Delete(std::move(key));
}

void SeriesEditor::Write(absl::string_view key, CellPlace place, absl::string_view histogram,
                         Origin origin) {
  if (!status_.ok()) return;
  status_ = writer_.Put(
      key, {.version = version_, .is_filled = origin.is_filled, .is_shared = origin.is_shared},
      histogram);
  head_.oldest_ms[place.level] = std::min(head_.oldest_ms[place.level], place.start_ms);
  NoteNewest(place.start_ms);
  if (!std::exchange(exists_, true)) counts_.Add(series_, /*by_metric=*/new_format_);
}

void SeriesEditor::Load(absl::string_view key, CellPlace place) {
  const std::optional<OwnedRow> before = IsNew(place) ? std::nullopt : Read(key);
  scratch_.Clear();
  Expect(scratch_.Join(levels_.BucketsJoined(place.level)) &&
         (!before.has_value() || scratch_.AddEncoded(before->payload())));
}

void SeriesEditor::Add(CellPlace place, absl::string_view histogram) {
  const std::string key = CellKey(series_, place.start_ms, place.level);
  if (IsNew(place) && levels_.BucketsJoined(place.level) == 1) return Write(key, place, histogram);
  Load(key, place);
  if (Expect(scratch_.AddEncoded(histogram))) Write(key, place, scratch_.Encode());
}

void SeriesEditor::AddLate(CellPlace place, const RecordedCell& cell) {
  api::Histogram given;
  if (!Expect(given.AddEncoded(cell.histogram()))) return;
  if (given.samples().empty()) return Add(place, cell.histogram());
  scratch_.Clear();
  for (int level = 0; level < place.level; ++level) {
    const uint64_t start_ms = levels_.StartOf(level, cell.time_ms());
    if (start_ms < head_.oldest_ms[level]) continue;
    const std::optional<OwnedRow> due = Read(CellKey(series_, start_ms, level));
    if (due.has_value() && !Expect(scratch_.AddEncoded(due->payload()))) return;
    scratch_.set_points("");
  }
  api::Histogram unseen;
  unseen.Describe(given.kind(), given.unit());
  for (const api::Sample sample : given.samples()) {
    if (scratch_.AddSample(sample)) unseen.AddSample(sample);
  }
  if (!unseen.empty()) Add(place, unseen.Encode());
}

std::optional<SeriesEditor::Origin> SeriesEditor::OriginAfterFill(absl::string_view key,
                                                                  absl::string_view histogram) {
  const std::optional<OwnedRow> row = Read(key);
  api::EncodedCell stored;
  if (!row.has_value() || !Expect(api::SplitCell(row->payload(), &stored))) return Origin{true};
  if (api::HasPlainValues(stored) && !row->is_filled) return std::nullopt;
  const Origin origin{true, !stored.points.empty() && (!row->is_filled || row->is_shared)};
  const bool is_packed = stored.format == api::CellFormat::kPacked;
  api::EncodedCell given;
  if (histogram.empty() && (origin.is_shared || is_packed)) return std::nullopt;
  // Samples that are not packed may have been thinned into plain values.
  if (is_packed && api::SplitCell(histogram, &given) && given.format != api::CellFormat::kPacked &&
      !given.samples.empty())
    return std::nullopt;
  return origin;
}

// A deletion leaves the marks, because a restore repeats a roll-up as writes and deletions in any
// order.
bool SeriesEditor::Replace(CellPlace place, absl::string_view histogram,
                           const RecordCommand& command) {
  const bool keeps_samples = command.keeps_samples();
  fills_ = command.keeps_recorded();
  if (fills_ && !PartSavedSenders(histogram)) return false;
  const std::string key = CellKey(series_, place.start_ms, place.level);
  const std::optional<Origin> origin = fills_ ? OriginAfterFill(key, histogram) : Origin();
  if (!origin.has_value()) return false;
  if (histogram.empty()) {
    status_.Update(writer_.Delete(key, version_).status());
    has_deleted_ = exists_;
    return true;
  }
  std::vector<api::Sample> kept;
  CellChains chains;
  if (keeps_samples) {
    Load(key, place);
    if (!fills_ || scratch_.is_packed()) kept = scratch_.TakeSamples();
    chains.Add(scratch_.points());
  }
  scratch_.Clear();
  if (!Expect(scratch_.Join(levels_.BucketsJoined(place.level)) && scratch_.AddEncoded(histogram)))
    return true;
  const std::vector<api::Mark> marks = ListMarks();
  std::vector<SavedPoint> saved;
  if (keeps_points_ && keeps_samples) saved = ListSaved();
  if (chains.load() > 0) {
    chains.Add(scratch_.points());
    scratch_.set_points(chains.Encode());
    if (!Expect(chains.ok()) || chains.load() > api::kPointsBytesMax) return false;
  }
  if (fills_ && !PlanFill(place, &saved)) return false;
  if (scratch_.is_packed() || (fills_ && !kept.empty())) {
    api::MergeSamples(scratch_.samples(), &kept);
    if (fills_ && kept.size() > api::kPackedSamplesMax) return false;
    if (kept.size() <= api::kPackedSamplesMax) scratch_.AddPacked(kept);
    head_.packed_until_ms = std::max(head_.packed_until_ms, scratch_.samples().back().time_ms);
  }
  Write(key, place, scratch_.Encode(), *origin);
  if (head_.newest_ms == kNeverMs) return true;
  for (const api::Mark& mark : marks) {
    if (mark.stream != 0) RestoreMark({mark.stream, mark.time_ns, mark.state});
  }
  if (keeps_points_) RestoreGuests(scratch_.points());
  bool is_joined = true;
  for (const SavedPoint& point : saved) is_joined &= JoinLiveStreams(point);
  FlushPoints();
  return is_joined;
}

void SeriesEditor::AddSamples(int level, std::vector<api::Sample> samples) {
  if (samples.empty() || !status_.ok()) return;
  const uint64_t last_ms = samples.back().time_ms;
  const auto placed = PlaceSamples(
      levels_, exists_ ? &head_ : nullptr, level, std::move(samples), keeps_points_,
      [this](CellPlace place) {
        const std::optional<OwnedRow> row = Read(CellKey(series_, place.start_ms, place.level));
        return row.has_value() ? std::string(row->payload()) : std::string();
      });
  if (!Expect(placed.has_value()) || placed->empty()) return;
  head_.packed_until_ms = std::max(head_.packed_until_ms, last_ms);
  for (const auto& [place, payload] : *placed) {
    const uint64_t oldest_ms = head_.oldest_ms[place.level];
    Write(CellKey(series_, place.start_ms, place.level), place, payload);
    // What has found no room in the last level expires with that, and is not due before.
    if (level == levels_.last() && place.level != level) head_.oldest_ms[place.level] = oldest_ms;
  }
}

void SeriesEditor::AddPiece(const storage::v1::LaneRun& run, absl::string_view packed) {
  if (!status_.ok()) return;
  const absl::StatusOr<bool> is_late = IsFencedOff(scope_, series_, run, version_, *batch_);
  status_ = is_late.status();
  std::vector<api::Sample> samples;
  if (is_late.value_or(true) || !Expect(api::UnpackSamples(packed, &samples))) return;
  if (!IsDue(levels_.last(), samples.back().time_ms))
    AddSamples(levels_.last(), std::move(samples));
  if (keeps_points_) head_.NoteRun(run.lane(), run.run());
}

void SeriesEditor::MoveSamples(std::vector<DueCell>* due, RollUpResult* result) {
  std::vector<api::Sample> samples;
  for (DueCell& cell : *due) {
    if (IsDue(levels_.last(), cell.start_ms) || !HasSamples(cell.histogram)) continue;
    scratch_.Clear();
    if (!Expect(scratch_.AddEncoded(cell.histogram))) return;
    api::MergeSamples(scratch_.TakeSamples(), &samples);
    cell.histogram = scratch_.Encode();
  }
  const size_t emptied =
      std::erase_if(*due, [](const DueCell& cell) { return cell.histogram.empty(); });
  result->set_cells_moved(result->cells_moved() + static_cast<uint32_t>(emptied));
  AddSamples(levels_.last(), std::move(samples));
}

std::vector<SeriesEditor::DueCell> SeriesEditor::TakeDue(int level, int64_t* rows_left,
                                                         RollUpResult* result) {
  std::vector<DueCell> due;
  const uint64_t from_ms = std::exchange(head_.oldest_ms[level], kNeverMs);
  ForEachCell(from_ms, [&](absl::string_view key, const RowView& row) {
    const std::optional<CellPlace> place = PlaceOfCell(series_, key);
    if (!place.has_value()) return Expect(false);
    // Samples are in the last level from the start, and would make this one due again and again.
    const bool is_passed = Packs() && place->level == levels_.last() && level != levels_.last();
    if ((!IsDue(level, place->start_ms) && !is_passed) ||
        (*rows_left <= 0 && place->start_ms > from_ms)) {
      head_.oldest_ms[level] = place->start_ms;
      return false;
    }
    *rows_left -= 1 + static_cast<int64_t>(row.payload.size() / kBytesPerRow);
    if (place->level != level && !(Packs() && level == levels_.last())) return true;
    if (row.is_filled && row.version > moves_filled_until_) {
      head_.oldest_ms[level] = place->start_ms;
      *rows_left = 0;
      result->set_met_fill_at(version_);
      return false;
    }
    due.push_back({place->start_ms, place->level, std::string(row.payload)});
    return true;
  });
  for (const DueCell& cell : due) {
    status_.Update(writer_.Remove(CellKey(series_, cell.start_ms, cell.level), version_));
  }
  return due;
}

void SeriesEditor::Move(int from, const std::vector<DueCell>& due, RollUpResult* result) {
  for (auto cell = due.begin(); cell != due.end();) {
    const int level = levels_.LevelFor(cell->start_ms, now_ms(), from + 1);
    if (level == levels_.size()) {
      result->set_cells_expired(result->cells_expired() + 1);
      DropMarks((cell++)->histogram);
      continue;
    }
    const uint64_t start_ms = levels_.StartOf(level, cell->start_ms);
    const std::string key = CellKey(series_, start_ms, level);
    const auto first = cell;
    bool has_points = false;
    scratch_.Clear();
    for (; cell != due.end() && levels_.StartOf(level, cell->start_ms) == start_ms; ++cell) {
      if (!Expect(scratch_.AddEncoded(cell->histogram))) return;
      has_points |= !scratch_.points().empty();
      scratch_.set_points("");
      result->set_cells_moved(result->cells_moved() + 1);
    }
    const std::string sum = scratch_.Encode();
    const api::MetricKind kind = scratch_.kind();
    const std::string unit = scratch_.unit();
    Load(key, {start_ms, level});
    if (!sum.empty() && !Expect(scratch_.AddEncoded(sum))) return;
    if (has_points) {
      scratch_.Describe(kind, unit);
      scratch_.set_points(MovePoints(scratch_.points(), absl::MakeSpan(&*first, cell - first)));
    }
    if (!Packs()) scratch_.Thin();
    Write(key, {start_ms, level}, scratch_.Encode());
  }
}

// Points that stay expire with the last level.
std::string SeriesEditor::MovePoints(std::string points, absl::Span<const DueCell> due) {
  std::vector<api::EncodedCell> cells(due.size());
  std::vector<absl::string_view> more;
  for (size_t i = 0; i < due.size(); ++i) {
    Expect(api::SplitCell(due[i].histogram, &cells[i]));
    more.push_back(cells[i].points);
  }
  const std::optional<size_t> moved = RollUpPoints(more, &points);
  Expect(moved.has_value());
  for (size_t i = moved.value_or(due.size()); i < due.size() && status_.ok(); ++i) {
    if (more[i].empty()) continue;
    api::Histogram stays;
    Expect(stays.Join(cells[i].counted.buckets_joined));
    stays.Describe(cells[i].kind, cells[i].unit);
    stays.set_points(std::string(more[i]));
    const std::string key = CellKey(series_, due[i].start_ms, due[i].level);
    status_.Update(writer_.Put(key, {version_}, stays.Encode()));
    uint64_t& swept_from_ms = head_.oldest_ms[levels_.last()];
    swept_from_ms = std::min(swept_from_ms, levels_.StartOf(levels_.last(), due[i].start_ms));
  }
  return points;
}

}  // namespace rasputin::kv
