// See series_walk.h.

#include "kv/timeseries/series_walk.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/span_seek.h"
#include "kv/timeseries/point_chain.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kBytesPerStep = 256;
constexpr uint64_t kSeriesSeekSteps = 16;
// A move of the iterator pauses after this many deleted rows.
constexpr uint64_t kPassesMax = 512;
// A jump first passes up to this many rows. If that was not enough, only some later jumps try it.
constexpr uint32_t kProbeRows = 6;
constexpr uint32_t kProbeEvery = 16;
// A skip scan finds one series by all its labels with fewer refusals, and without the index.
constexpr uint32_t kRefusalsBeforeIndex = 3;
// A full page of metrics has this many further steps to find a recent cell of its last one.
constexpr uint64_t kMetricSteps = 4096;

// The time of a cell begins with 00, unlike the rest of a stream's key.
bool IsBehindCells(absl::string_view series, absl::string_view key) {
  return key.size() > series.size() && key[series.size()] != '\0';
}

// Returns the beginning of the block in which a key lies, or of its series if that is after `last`.
std::string BlockOf(const CellLevels& levels, absl::string_view key, absl::string_view last) {
  const absl::string_view series = SeriesOf(key);
  if (series > last) return std::string(series);
  if (series.empty() || IsBehindCells(series, key)) return std::string(key);
  const std::optional<CellPlace> place = PlaceOfCell(series, key);
  if (!place.has_value()) return std::string(series);
  return CellKey(series, levels.StartOf(levels.last(), place->start_ms), 0);
}

}  // namespace

SeriesWalk::SeriesWalk(const RangeScope& scope, const storage::v1::TimeseriesRead& read, Span span,
                       SeriesFilter* filter)
    : scope_(scope),
      read_(read),
      span_(span),
      filter_(filter),
      levels_(read.levels()),
      start_(std::max<absl::string_view>(read.start(), scope.start)),
      end_(read.end().empty() ? kJournalStart
                              : std::min<absl::string_view>(read.end(), kJournalStart)),
      overlay_(scope, read),
      last_key_(start_),
      target_(start_) {
  if (!scope.end.empty() && scope.end < end_) {
    end_ = scope.end;
    page_.set_resume_key(std::string(end_));
  }
}

absl::StatusOr<Outcome> SeriesWalk::Run(const Engine& engine, Visitor* visitor) {
  visitor_ = visitor;
  engine_ = &engine;
  if (start_ < end_) read_.at() != 0 ? WalkPast() : WalkNewest();
  status_.Update(overlay_.status());
  if (status_.ok() && !refusal_.has_value()) visitor->OnEnd();
  if (!status_.ok()) return status_;
  if (refusal_.has_value()) return *std::move(refusal_);
  page_.set_steps(steps_);
  if (NeedsWholeBlocks()) page_.set_floor(scope_.floor);
  return Outcome{OutcomeCode::kOk, absl::Cord(page_.SerializeAsString()), {}, last_key_};
}

// One iterator serves all seeks.
void SeriesWalk::WalkNewest() {
  const uint64_t id = scope_.collection_id;
  const std::string begin = DataKey(id, start_);
  const std::unique_ptr<EngineIterator> rows =
      engine_->NewPausingIterator(begin, DataKey(id, end_), kPassesMax);
  SeekPastEmptySpans(begin, scope_.empty_spans, rows.get());
  for (uint64_t passed = 0;;) {
    steps_ += rows->passed() - passed;
    passed = rows->passed();
    if (!rows->Valid()) {
      const std::string paused_at = rows->paused_at();
      if (paused_at.empty()) status_.Update(rows->status());
      const absl::string_view reached = paused_at.empty() ? end_ : UserKeyOf(paused_at);
      if (!status_.ok() || OfferPieces(reached) == Step::kStop || paused_at.empty() ||
          EndsBefore(reached)) {
        return;
      }
      SeekPastEmptySpans(std::max(paused_at, DataKey(id, target_)), scope_.empty_spans, rows.get());
      continue;
    }
    RowView row;
    if (absl::Status decoded = DecodeRow(rows->value(), &row); !decoded.ok()) {
      return status_.Update(rows->status().ok() ? decoded : rows->status());
    }
    version_ = row.version;
    const Step step = Offer(UserKeyOf(rows->key()), row.payload);
    if (step == Step::kStop) return;
    if (step == Step::kNext) {
      rows->Next();
    } else {
      steps_ += kSeriesSeekSteps;
      SeekPastEmptySpans(DataKey(id, target_), scope_.empty_spans, rows.get());
    }
  }
}

void SeriesWalk::WalkPast() {
  for (std::string from(start_); from < end_;) {
    Step step = Step::kNext;
    absl::StatusOr<RowScanEnd> end =
        ScanRowsAt(scope_, {from, end_, read_.at(), kPassesMax, scope_.empty_spans}, *engine_,
                   [&](absl::string_view key, const RowView& row) {
                     step = Offer(key, row.payload);
                     return step == Step::kNext;
                   });
    if (!end.ok()) return status_.Update(end.status());
    if (end->refusal.has_value()) refusal_ = std::move(end->refusal);
    if (refusal_.has_value() || step == Step::kStop) return;
    if (!end->resume_key.has_value()) break;
    steps_ += step == Step::kSeek ? kSeriesSeekSteps : kPassesMax;
    if (step == Step::kNext &&
        (OfferPieces(*end->resume_key) == Step::kStop || EndsBefore(*end->resume_key))) {
      return;
    }
    from = std::max(target_, *end->resume_key);
  }
  OfferPieces(end_);
}

SeriesWalk::Step SeriesWalk::Offer(absl::string_view key, absl::string_view payload) {
  if (overlay_.NextKey().empty()) return Visit(key, payload);
  const Step step = OfferPieces(key);
  if (step == Step::kStop || (step == Step::kSeek && key < target_)) return step;
  const PieceOverlay::Row* const twin = overlay_.Peek(target_, key, *engine_);
  if (twin == nullptr) return Visit(key, payload);
  if (twin->payload.empty())
    overlay_.Pop();  // The series has a head of its own.
  else if (overlay_.replaces_cells())
    return Visit(key, overlay_.Pop().payload);
  return Visit(key, payload);
}

SeriesWalk::Step SeriesWalk::OfferPieces(absl::string_view key) {
  Step last = Step::kNext;
  while (last != Step::kStop) {
    const PieceOverlay::Row* const next = overlay_.Peek(target_, key, *engine_);
    if (next == nullptr || next->key == key) break;
    const PieceOverlay::Row row = overlay_.Pop();
    last = Visit(row.key, row.payload);
  }
  return overlay_.status().ok() ? last : Step::kStop;
}

void SeriesWalk::SkipByIndex() {
  if (read_.at() != 0 || target_ >= end_) return;  // The index has no history.
  if (!index_.has_value()) index_.emplace(scope_, *engine_, *filter_);
  std::string next = target_;
  status_.Update(index_->Skip(end_, read_.steps_max(), &next, &steps_));
  // The series of a piece may have no row yet.
  overlay_.Peek(target_, target_, *engine_);
  const absl::string_view piece = overlay_.NextKey();
  target_ = std::move(next);
  if (!piece.empty() && piece < target_) target_ = std::string(piece);
}

bool SeriesWalk::EndsBefore(absl::string_view key) {
  if (steps_ < read_.steps_max()) return false;
  if (read_.kind() == storage::v1::TimeseriesRead::KIND_METRICS && !series_.empty() &&
      steps_ < read_.steps_max() + kMetricSteps) {
    absl::string_view series = series_;
    if (absl::StartsWith(key, api::TakeEscaped(&series))) return false;
  }
  std::string resume_key = NeedsWholeBlocks() ? BlockOf(levels_, key, last_key_) : std::string(key);
  if (resume_key <= last_key_) return false;
  page_.set_resume_key(std::move(resume_key));
  return true;
}

// [C-14] A roll-up between two pages must not carry a value from one to the other.
bool SeriesWalk::NeedsWholeBlocks() const {
  return read_.kind() == storage::v1::TimeseriesRead::KIND_POINTS ||
         read_.kind() == storage::v1::TimeseriesRead::KIND_SERIES_CELLS;
}

// [C-24] A late point writes both its own cell and that of the point after it.
void SeriesWalk::CheckLatePoints(absl::string_view payload) {
  const uint64_t floor = read_.series_floor();
  if (floor == 0 || version_ <= floor || !absl::StartsWith(start_, series_)) return;
  const auto check = [&](const StreamGrowth& growth) {
    const uint64_t block_ms = levels_.StartOf(levels_.last(), growth.since_ms);
    if (page_.is_torn() || CellKey(series_, block_ms, 0) >= start_) return;
    page_.set_is_torn(HasCellIn(block_ms, growth.since_ms + 1, floor + 1));
  };
  api::EncodedCell cell;
  if (!api::SplitCell(payload, &cell) || !ForEachGrowth(cell.points, {}, check)) Damaged();
}

SeriesWalk::Step SeriesWalk::Visit(absl::string_view key, absl::string_view payload) {
  if (key < target_) {
    ++steps_;
    if (probe_ == nullptr) return Step::kSeek;
    if (--passes_left_ > 0) return Step::kNext;
    ++std::exchange(probe_, nullptr)->misses;
    return Step::kSeek;
  }
  if (probe_ != nullptr) std::exchange(probe_, nullptr)->misses = 0;
  if (EndsBefore(key)) return Step::kStop;
  last_key_.assign(key.data(), key.size());
  steps_ += 1 + (key.size() + payload.size()) / kBytesPerStep;
  if (series_.empty() || !absl::StartsWith(key, series_)) {
    if (const std::optional<Step> step = EnterSeries(key, payload)) return *step;
  }
  if (key.size() == series_.size()) {
    const Move move = visitor_->OnHead(payload);
    return Follow(move == Move::kToSpan ? ToFirstCell(payload) : move);
  }
  if (IsBehindCells(series_, key)) return Follow(Move::kNextSeries);
  const std::optional<CellPlace> place = PlaceOfCell(series_, key);
  CheckLatePoints(payload);
  return Follow(place.has_value() ? visitor_->OnCell(key, *place, payload) : Damaged());
}

std::optional<SeriesWalk::Step> SeriesWalk::EnterSeries(absl::string_view key,
                                                        absl::string_view payload) {
  const absl::string_view series = SeriesOf(key);
  if (series.empty()) return Follow(Damaged());
  series_.assign(series.data(), series.size());
  // The streams of a deleted series outlast it.
  if (IsBehindCells(series, key)) return Follow(visitor_->OnDeleted(payload));
  const bool admitted = filter_->Admits(series_, &target_);
  steps_ += filter_->steps();
  page_.set_has_series(true);
  visitor_->OnSeries(admitted);
  if (!admitted) {
    if (filter_->size() == 1 || ++refusals_ > kRefusalsBeforeIndex) SkipByIndex();
    return status_.ok() ? Jump(&filter_probe_) : Step::kStop;
  }
  if (series_ >= start_) page_.set_series(page_.series() + 1);
  return std::nullopt;
}

// The front end rounds the span by the times to keep that it knows, but cells may have been rolled
// up by shorter ones. Roll-ups go from old to new, so a finer cell before a place spares its seek.
SeriesWalk::Move SeriesWalk::ToFirstCell(absl::string_view payload) {
  const absl::StatusOr<SeriesHead> head = SeriesHead::Decode(payload);
  if (!head.ok()) return Damaged();
  const uint64_t block_ms = levels_.StartOf(levels_.last(), span_.from_ms);
  // Samples lie in the last level whatever their age.
  if (head->packed_until_ms >= std::max<uint64_t>(block_ms, 1) || overlay_.IsAt(series_))
    return ToTime(block_ms);
  uint64_t first_ms = levels_.StartOf(0, span_.from_ms);
  uint64_t finer_ms = kNeverMs;
  for (int level = 1; level < levels_.size(); ++level) {
    finer_ms = std::min(finer_ms, head->oldest_ms[level - 1]);
    const uint64_t start_ms = levels_.StartOf(level, span_.from_ms);
    if (head->oldest_ms[level] <= start_ms && start_ms <= finer_ms) first_ms = start_ms;
  }
  return ToTime(first_ms);
}

SeriesWalk::Step SeriesWalk::Follow(Move move) {
  if (move == Move::kNextRow) return Step::kNext;
  if (move == Move::kStop) return Step::kStop;
  if (move == Move::kNextMetric) {
    absl::string_view series = series_;
    target_ = ItemEnd(api::Unescaped(api::TakeEscaped(&series)));
    return Step::kSeek;
  }
  target_ = series_;
  if (move == Move::kNextSeries) {
    target_.push_back('\xff');
    if (index_.has_value() && index_->Knows(target_)) SkipByIndex();
    return Jump(&series_probe_);
  }
  AppendFixed64(move == Move::kToTime ? time_ms_ : span_.from_ms, &target_);
  return Jump(&span_probe_);
}

SeriesWalk::Step SeriesWalk::Jump(Probe* probe) {
  if (probe->misses % kProbeEvery != 0) {
    ++probe->misses;
    return Step::kSeek;
  }
  probe_ = probe;
  passes_left_ = kProbeRows;
  return Step::kNext;
}

bool SeriesWalk::EndsAfter(CellPlace place, uint64_t time_ms) const {
  return place.start_ms >= time_ms ||
         time_ms - place.start_ms < levels_.IntervalMs(std::min(place.level, levels_.last()));
}

std::optional<SeriesWalk::Move> SeriesWalk::Leave(CellPlace place) {
  if (!EndsAfter(place, span_.from_ms)) {
    for (int level = levels_.last(); level > 0; --level) {
      const uint64_t start_ms = levels_.StartOf(level, span_.from_ms);
      if (start_ms > place.start_ms) return ToTime(start_ms);
      if (start_ms == place.start_ms) return Move::kNextRow;
    }
    return ToTime(levels_.StartOf(0, span_.from_ms));
  }
  if (span_.to_ms != 0 && place.start_ms >= span_.to_ms) return Move::kNextSeries;
  return std::nullopt;
}

SeriesWalk::Move SeriesWalk::ToTime(uint64_t time_ms) {
  time_ms_ = time_ms;
  return Move::kToTime;
}

bool SeriesWalk::HasCellIn(uint64_t from_ms, uint64_t to_ms, uint64_t version_min) {
  steps_ += kSeriesSeekSteps;
  bool has_cell = false;
  const std::string start = CellKey(series_, from_ms, 0);
  const std::string end = CellKey(series_, to_ms, 0);
  status_.Update(ScanRowsAt(scope_, {start, end, read_.at(), ~uint64_t{0}}, *engine_,
                            [&](absl::string_view, const RowView& row) {
                              has_cell = row.version >= version_min;
                              return !has_cell;
                            })
                     .status());
  return has_cell;
}

void SeriesWalk::Fill() { steps_ = std::max<uint64_t>(steps_, read_.steps_max()); }

SeriesWalk::Move SeriesWalk::Refuse(std::string message) {
  refusal_ = Outcome{OutcomeCode::kInvalidArgument, {}, std::move(message)};
  return Move::kStop;
}

SeriesWalk::Move SeriesWalk::Damaged() {
  status_ = DamagedSeriesRow();
  return Move::kStop;
}

}  // namespace rasputin::kv
