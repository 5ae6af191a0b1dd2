// See query_result.h.

#include "server/front/services/prometheus/query_result.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <limits>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/series_end.h"
#include "kv/timeseries/series_rows.h"
#include "server/front/services/prometheus/cell_slices.h"
#include "server/front/services/prometheus/gap_filler.h"
#include "server/front/services/prometheus/metric_names.h"
#include "server/front/services/prometheus/total_points.h"

namespace rasputin::server {
namespace {

// These estimate what a series and a family take besides their labels and values.
constexpr size_t kHeldSeriesBytes = 256;
constexpr size_t kHeldFamilyBytes = 1024;
// Cells that are read again come in portions of about this size, or of this many series.
constexpr uint64_t kWantedBytes = 4 << 20;
constexpr size_t kWantedSeriesMax = 4096;
// One turn of the event loop does about the work of this many samples.
constexpr size_t kResultTurnWork = 1 << 16;
constexpr size_t kOutputBatchWork = 1 << 13;
// A series and a native histogram cost as much as this many samples.
constexpr size_t kObjectWork = 128;
// The cells of this copy are those of TotalPoints. It is no UTF-8, so no replica has it.
constexpr char kRankOfTotals[] = "\xff";
// A query that ends so shortly before the present asks for it. Writes may lag by the second time.
constexpr uint64_t kPresentMs = 60'000;
constexpr uint64_t kLagMs = 900'000;

absl::string_view EscapedMetricOf(absl::string_view series) { return api::TakeEscaped(&series); }

// Returns a key before which a family has no selected series, or no key if it has none at all.
std::string LeastKeyOf(const std::string& name, api::MetricKind kind, LabelSet labels,
                       Selector* selector) {
  for (const std::string suffix : {"", "_bucket", "_count", "_sum"}) {
    if ((suffix.empty() && kind == api::MetricKind::kHistogram) ||
        !selector->AdmitsName(name + suffix)) {
      continue;
    }
    ImposeLabel(kNameLabel, name + suffix, &labels);
    // As a text, this bound sorts before all others.
    if (suffix == "_bucket")
      ImposeLabel(kBoundLabel, BoundText(std::numeric_limits<double>::infinity()), &labels);
    return LabelSetKey(labels);
  }
  return "";
}

}  // namespace

uint64_t QueryResult::Bytes() const {
  if (!output_.has_value()) return bytes_;
  return bytes_ + output_->report.bytes +
         (output_->steps.has_value() ? output_->steps->MemoryBytes() : 0);
}

bool QueryResult::Add(const storage::v1::TimeseriesRow& row, const kv::CellLevels& levels) {
  if (row.key().empty() || kv::SeriesOf(row.key()).size() != row.key().size()) return false;
  if (row.key() != series_) Open(row.key());
  for (const storage::v1::SeriesCell& stored : row.cells()) {
    if (!is_open_ || Bytes() > bytes_max_) break;
    if (!levels.Fits(stored.level(), stored.start_ms(), 1) || !AddCell(stored, levels))
      return false;
  }
  return true;
}

void QueryResult::Open(const std::string& series) {
  Close();
  series_ = series;
  if (has_seen_all_) {
    open_ = sources_.find(series);
    is_open_ = open_ != sources_.end() && open_->second.state == Source::State::kWanted;
  } else {
    std::tie(open_, is_open_) = sources_.try_emplace(series);
  }
  if (!is_open_) return;
  open_->second.state = Source::State::kHeld;
  least_key_.clear();
  std::string rank;
  sample_key_ = SampleKey(series, &rank);
}

void QueryResult::Close() {
  const bool is_first_reading = std::exchange(is_open_, false) && !has_seen_all_;
  const uint32_t tracks = is_first_reading ? AssignTracks() : 1;
  series_.clear();
  open_derived_.clear();
  if (!is_first_reading) return;
  Source& source = open_->second;
  // A result that was cut must stay too large.
  if (Bytes() > bytes_max_) return;
  if (least_key_.empty() || tracks > 1 || Bytes() > room_) {
    bytes_ -= source.bytes;
    source.bytes *= tracks;
    source.state = Source::State::kDropped;
    source.cells = std::vector<HeldCell>();
    source.families.clear();
    source.totals.clear();
  }
  if (least_key_.empty()) {
    sources_.erase(open_);
    return;
  }
  bytes_ += kHeldSeriesBytes + open_->first.size() + least_key_.size() +
            source.tracks.size() * StreamTracks::kStreamBytes;
  waiting_.emplace_hint(waiting_.end(), std::exchange(least_key_, {}), open_);
}

uint32_t QueryResult::AssignTracks() {
  uint32_t most = 1;
  for (const auto& [key, derived] : std::exchange(open_derived_, {})) {
    const uint32_t tracks =
        derived.streams.Assign(selector().window().first_ms, &open_->second.tracks);
    // This notes the keys of their series.
    for (uint32_t track = 1; track < tracks; ++track)
      DerivedOf({std::get<0>(key), std::get<1>(key), track});
    most = std::max(most, tracks);
  }
  return most;
}

bool QueryResult::AddCell(const storage::v1::SeriesCell& stored, const kv::CellLevels& levels) {
  const uint64_t interval_ms = levels.IntervalMs(static_cast<int>(stored.level()));
  // Most cells have samples, which are decoded only when their turn comes.
  api::EncodedCell parts;
  if (!api::SplitCell(stored.histogram(), &parts)) return false;
  if (parts.samples.empty()) {
    cell_.Clear();
    if (!cell_.AddEncoded(stored.histogram())) return false;
    if (!HasNativeHistograms(cell_))
      return AddDerived({stored.start_ms(), interval_ms}, levels.IntervalMs(0));
  }
  if (sample_key_.empty()) return true;
  if (open_->second.cells.empty()) NoteKey(sample_key_);
  Hold({stored.start_ms(), interval_ms, stored.level() > 0, stored.histogram()},
       &open_->second.cells);
  return true;
}

bool QueryResult::AddDerived(const CellTimes& of_cell, uint64_t first_interval_ms) {
  const api::MetricKind kind =
      cell_.kind() == api::MetricKind::kSample ? api::MetricKind::kUnknown : cell_.kind();
  Derived& first = DerivedOf({kind, cell_.unit(), 0});
  const auto add = [&](uint32_t track, const CellTimes& times, const api::Histogram& values) {
    const Derived& derived = track == 0 ? first : DerivedOf({kind, cell_.unit(), track});
    Grow(derived.family->Add(times, values));
    if (derived.totals == nullptr || !values.spans().empty()) return;
    Hold(
        {times.start_ms, times.interval_ms, false, values.Encode(), times.since_ms, times.is_inner},
        derived.totals);
  };
  const TracksOfStreams& tracks = open_->second.tracks;
  const auto track_of = [&](const kv::StreamGrowth& growth) {
    if (!has_seen_all_ &&
        first.streams.Note(growth.stream, growth.since_ms, growth.point->time_ms()))
      Grow(StreamTracks::kStreamBytes);
    const auto found = tracks.find(growth.stream);
    return found == tracks.end() ? 0 : found->second;
  };
  if (cell_.summary().count != 0 || !cell_.last_points().empty()) add(0, of_cell, cell_);
  if (!cell_.points().empty() &&
      !ForEachSlice(cell_, first_interval_ms, selector().window(), track_of, add)) {
    return false;
  }
  // An end names no stream, so it holds for all tracks.
  for (const api::LastPoint& last_point : cell_.last_points()) {
    if (last_point.stream != kv::kEndStream) continue;
    api::Histogram end;
    end.Describe(cell_.kind(), cell_.unit());
    kv::NoteEnd(last_point.time_ns / kv::kPointNsPerMs, &end);
    for (const auto& [key, derived] : open_derived_) {
      const uint32_t track = std::get<2>(key);
      if (track != 0 && key == DerivedKey(kind, cell_.unit(), track)) add(track, of_cell, end);
    }
  }
  return true;
}

void QueryResult::Hold(HeldCell cell, std::vector<HeldCell>* cells) {
  Grow(sizeof(HeldCell) + cell.bytes.size());
  cells->push_back(std::move(cell));
}

QueryResult::Derived& QueryResult::DerivedOf(const DerivedKey& of) {
  Derived& derived = open_derived_[of];
  if (derived.family != nullptr) return derived;
  const auto& [kind, unit, track] = of;
  const LabelSet stored = StoredLabels(series_);
  const std::string name =
      selector().NameOf(api::Unescaped(EscapedMetricOf(series_)), kind, unit, stored);
  LabelSet labels = SpellLabels(stored);
  // A sender's label of this name yields on track 0 too, or it could name a track of another
  // series.
  ImposeLabel(kStreamLabel, absl::StrCat(track + 1), &labels);
  if (track == 0) labels.erase(kStreamLabel);
  NoteKey(LeastKeyOf(name, kind, labels, &selector()));
  // A bound that came later would be missing in the series whose turn is over.
  derived.family =
      &open_->second.families.emplace_back(name, kind, labels, &selector(), &bounds_[name],
                                           /*adds_bounds=*/!has_seen_all_);
  Grow(kHeldFamilyBytes + series_.size());
  // A query that also selects the classic series would count each value twice.
  if (kind != api::MetricKind::kHistogram || selector().AdmitsName(name + "_count")) return derived;
  ImposeLabel(kNameLabel, name, &labels);
  const std::string key = LabelSetKey(labels);
  if (!selector().Admits(key) || !question_.reader.Admits(key)) return derived;
  NoteKey(key);
  derived.totals = &open_->second.totals[key];
  return derived;
}

void QueryResult::Grow(uint64_t bytes) {
  open_->second.bytes += bytes;
  bytes_ += bytes;
}

void QueryResult::NoteKey(std::string key) {
  if (!has_seen_all_ && !key.empty() && (least_key_.empty() || key < least_key_))
    least_key_ = std::move(key);
}

std::string QueryResult::SampleKey(const std::string& series, std::string* rank) {
  std::string key = selector().SampleKey(series);
  if (key.empty()) return key;
  *rank = question_.reader.Hide(&key);
  return question_.reader.Admits(key) ? key : "";
}

QueryResult::Progress QueryResult::Continue() {
  Close();
  has_seen_all_ = true;
  for (size_t work = 0; work < kResultTurnWork && Bytes() <= bytes_max_;) {
    if (output_.has_value()) {
      if (output_->report.is_damaged) return Progress::kDamaged;
      work += ContinueOutput();
    } else if (!ready_.empty() &&
               (waiting_.empty() || ready_.begin()->first < waiting_.begin()->first)) {
      work += BeginOutput();
    } else if (waiting_.empty()) {
      return Progress::kDone;
    } else if (const auto source = waiting_.begin()->second;
               source->second.state == Source::State::kDropped) {
      Want(source);
      return Progress::kWantsCells;
    } else {
      waiting_.erase(waiting_.begin());
      work += Render(source);
    }
  }
  return Progress::kGoesOn;
}

// The stored series that follow usually have their turn next. Reading past those that are held
// costs less than a read for each gap between them.
void QueryResult::Want(Sources::iterator first) {
  const absl::string_view metric = EscapedMetricOf(first->first);
  const uint64_t room = std::min(kWantedBytes, room_ - std::min(room_, Bytes()));
  uint64_t bytes = 0;
  auto last = first;
  auto next = first;
  for (size_t count = 1;; ++count) {
    bytes += next->second.bytes;
    if (next->second.state == Source::State::kDropped) {
      last = next;
      last->second.state = Source::State::kWanted;
      last->second.bytes = 0;
    }
    if (++next == sources_.end() || count == kWantedSeriesMax ||
        next->second.state == Source::State::kUsed || bytes + next->second.bytes > room ||
        !absl::StartsWith(next->first, metric)) {
      break;
    }
  }
  wanted_ = {first->first, last->first};
}

// A source that is still wanted has been deleted meanwhile, and has nothing.
size_t QueryResult::Render(Sources::iterator place) {
  Source source = std::exchange(place->second, {Source::State::kUsed, 0, {}, {}, {}, {}});
  bytes_ -= source.bytes + source.tracks.size() * StreamTracks::kStreamBytes;
  size_t work = kObjectWork;
  if (!source.cells.empty()) {
    std::string rank;
    const std::string key = SampleKey(place->first, &rank);
    Keep(key, rank, std::move(source.cells), /*has_points=*/false);
  }
  for (auto& [key, cells] : source.totals)
    Keep(key, kRankOfTotals, std::move(cells), /*has_points=*/false);
  const auto sink = [this, &work](const std::string& key, const std::vector<api::Sample>& samples) {
    work += kObjectWork + samples.size();
    if (!question_.reader.Admits(key)) return true;
    std::vector<HeldCell> cells;
    for (size_t i = 0; i < samples.size(); i += api::kSamplesMax) {
      cells.push_back({samples[i].time_ms, 0, false,
                       EncodeSampleCell(absl::MakeSpan(samples).subspan(i, api::kSamplesMax))});
    }
    Keep(key, "", std::move(cells), /*has_points=*/true);
    // A series that was cut must make the result too large.
    if (samples.size() > bytes_max_ / sizeof(api::Sample)) bytes_ += bytes_max_;
    return Bytes() <= bytes_max_;
  };
  for (SeriesFamily& family : source.families) {
    if (Bytes() <= bytes_max_) family.Render(now_ms_, bytes_max_ / sizeof(api::Sample), sink);
  }
  return work;
}

void QueryResult::Keep(const std::string& key, const std::string& rank, std::vector<HeldCell> cells,
                       bool has_points) {
  // Only cells that were recorded after the query began can give a series whose turn is over.
  if (key <= last_key_) return;
  uint64_t bytes = kHeldSeriesBytes + key.size();
  for (const HeldCell& cell : cells) bytes += sizeof(HeldCell) + cell.bytes.size();
  Ready& ready = ready_[key];
  ready.has_points |= has_points;
  ready.bytes += bytes;
  bytes_ += bytes;
  std::vector<HeldCell>& copy = ready.copies[rank];
  copy.insert(copy.end(), std::make_move_iterator(cells.begin()),
              std::make_move_iterator(cells.end()));
}

size_t QueryResult::BeginOutput() {
  auto ready = ready_.extract(ready_.begin());
  const SampleWindow& window = selector().window();
  last_key_ = ready.key();
  Output& output = output_.emplace(Output{});
  output.bytes = ready.mapped().bytes;
  output.steps = question_.steps;
  output.is_begun = ready.mapped().has_points && window.WantsOnlyLabels();
  if (output.is_begun) answer_->BeginSeries(StoredLabels(last_key_));
  // A reader that asks for the present is up. If its copy has ended of late, its writes only lag.
  const bool may_lag = question_.reader.IsOfPair() && window.last_ms + kPresentMs >= now_ms_ &&
                       !ready.mapped().copies.contains(kRankOfTotals);
  if (may_lag) ready.mapped().copies.try_emplace("");
  std::vector<std::unique_ptr<PointSource>> copies;
  size_t work = kObjectWork * ready.mapped().copies.size();
  for (auto& [rank, cells] : ready.mapped().copies) {
    if (rank != kRankOfTotals) {
      copies.push_back(std::make_unique<CellPoints>(std::move(cells), &window, &output.report));
      continue;
    }
    work += kObjectWork * cells.size();
    copies.push_back(
        std::make_unique<TotalPoints>(cells, window, now_ms_, bytes_max_, &output.report));
  }
  // Neighbours are joined in pairs, so that many copies make no long chain.
  for (size_t width = 1; width < copies.size(); width *= 2) {
    for (size_t i = 0; i + width < copies.size(); i += 2 * width) {
      const uint64_t open_until_ms = may_lag && i == 0 ? now_ms_ - kLagMs : UINT64_MAX;
      copies[i] = std::make_unique<GapFiller>(std::move(copies[i]), std::move(copies[i + width]),
                                              &window, open_until_ms);
    }
  }
  output.points = std::move(copies.front());
  return work;
}

size_t QueryResult::ContinueOutput() {
  Output& output = *output_;
  const bool wants_points = !selector().window().WantsOnlyLabels();
  batch_.clear();
  size_t work = 0;
  bool is_last = false;
  while (work < kOutputBatchWork && !is_last) {
    const SeriesPoint* const point = output.points->Peek();
    is_last = point == nullptr || !wants_points;
    if (point == nullptr) break;
    work += point->native == nullptr ? 1 : kObjectWork;
    batch_.push_back(*point);
    output.points->Pop();
  }
  if (output.report.is_damaged || Bytes() > bytes_max_) return work;
  if (wants_points && output.steps.has_value()) output.steps->Filter(is_last, &batch_);
  if (!batch_.empty() && !std::exchange(output.is_begun, true))
    answer_->BeginSeries(StoredLabels(last_key_));
  if (wants_points) answer_->Add(batch_);
  if (!is_last) return work;
  if (output.is_begun) answer_->EndSeries();
  bytes_ -= output.bytes;
  output_.reset();
  return work;
}

}  // namespace rasputin::server
