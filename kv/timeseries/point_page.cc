// See point_page.h.

#include "kv/timeseries/point_page.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_end.h"
#include "kv/timeseries/series_filter.h"

namespace rasputin::kv {
namespace {

// A page cannot end within a block, so this bounds what a block of huge cells can take.
constexpr uint64_t kPointMemoryBytesMax = 64 << 20;
constexpr uint64_t kPointBytesPerStep = 1024;
// A new point is also encoded, sent and merged.
constexpr uint64_t kPointSteps = 2;
constexpr uint64_t kPointSamplesPerStep = 16;
constexpr uint64_t kGrowthsPerStep = 4;
// The growth of a pause goes to at most this many steps.
constexpr uint64_t kSpreadStepsMax = 16'384;
// Only steps below a second reach this number within a value's window.
constexpr int kStepsOfValueMax = 512;

constexpr char kTooManyPoints[] =
    "the points of one series take too much memory: use a longer step or a shorter span";

}  // namespace

PointPage::PointPage(const storage::v1::TimeseriesRead& read,
                     const timeseries::v1::QueryRequest& query, SeriesWalk* walk)
    : query_(query),
      walk_(walk),
      window_ms_(TotalWindowMs(walk->levels())),
      with_totals_(read.with_totals()),
      last_(read.open_series()),
      has_total_(with_totals_) {
  for (const std::string& label : query.group_by()) group_by_.push_back(ItemKey(label));
  labels_unseen_.insert(group_by_.begin(), group_by_.end());
  for (const timeseries::v1::Condition& condition : query.conditions())
    labels_unseen_.insert(ItemKey(condition.label()));
  // The open series may have no further row.
  SeriesFilter any;
  std::string unused;
  any.Admits(last_.series(), &unused);
  FindGroup(any);
}

void PointPage::FindGroup(const SeriesFilter& filter) {
  if (group_by_.empty()) return;
  steps_ = nullptr;
  group_.clear();
  for (const std::string& label : group_by_) {
    const absl::string_view value = filter.ValueOf(label);
    group_.append(value.data(), value.size());
  }
}

void PointPage::OnSeries(bool admitted) {
  AddSamplesBefore(kNeverMs);
  added_.clear();
  previous_ms_ = ahead_until_ms_ = kNeverMs;
  for (auto label = labels_unseen_.begin(); label != labels_unseen_.end();) {
    if (api::Unescaped(walk_->filter().ValueOf(*label)).empty()) {
      ++label;
    } else {
      walk_->page().add_labels_seen(api::Unescaped(*label));
      label = labels_unseen_.erase(label);
    }
  }
  if (!admitted || walk_->series() == last_.series()) return;
  SettleLast(kNeverMs);
  last_.set_series(walk_->series());
  has_total_ = with_totals_;
  FindGroup(walk_->filter());
}

// Cells before the span lead into its first step.
uint64_t PointPage::StepOf(uint64_t time_ms) const {
  if (query_.step_ms() == 0 || time_ms < query_.from_ms()) return query_.from_ms();
  return time_ms - (time_ms - query_.from_ms()) % query_.step_ms();
}

PointPage::Sum& PointPage::SumAt(uint64_t step_ms) {
  if (steps_ == nullptr) {
    steps_ = &groups_[group_];
    step_ = steps_->begin();
  }
  if (step_ != steps_->end() && step_->first < step_ms) ++step_;
  if (step_ == steps_->end() || step_->first != step_ms) {
    bool is_new = false;
    std::tie(step_, is_new) = steps_->try_emplace(step_ms);
    if (is_new) {
      walk_->Charge(kPointSteps);
      Grew(sizeof(Sum) + group_.size());
    }
  }
  return step_->second;
}

void PointPage::Grew(uint64_t bytes) {
  walk_->Charge((bytes_ + bytes) / kPointBytesPerStep - bytes_ / kPointBytesPerStep);
  bytes_ += bytes;
}

SeriesWalk::Move PointPage::OnCell(absl::string_view, CellPlace place, absl::string_view payload) {
  const bool is_behind = query_.to_ms() != 0 && place.start_ms >= query_.to_ms();
  if (is_behind && api::HasPoints(payload)) return LookAhead(place, payload);
  if (const std::optional<SeriesWalk::Move> move = walk_->Leave(place)) {
    previous_ms_ = kNeverMs;
    return *move;
  }
  AddSamplesBefore(place.start_ms);
  api::EncodedCell cell;
  if (!api::SplitCell(payload, &cell)) return walk_->Damaged();
  const bool is_packed = cell.format == api::CellFormat::kPacked;
  if (!is_packed && !cell.samples.empty() && !walk_->read().pieces().empty()) {
    unpacked_.clear();
    api::ForEachSample(cell, [this](api::Sample sample) {
      if (sample.bits != api::kStaleSampleBits) unpacked_.push_back(sample);
    });
    api::MergeSamples(unpacked_, &added_);
  }
  if (!(is_packed ? AddPackedCell(place, payload, cell) : AddCell(place, payload)))
    return walk_->Damaged();
  if (!cell.points.empty() && walk_->EndsAfter(place, query_.from_ms()))
    return AddPoints(place, cell);
  previous_ms_ = place.start_ms;
  return GoOn();
}

SeriesWalk::Move PointPage::GoOn() {
  return bytes_ <= kPointMemoryBytesMax ? SeriesWalk::Move::kNextRow
                                        : walk_->Refuse(kTooManyPoints);
}

// The span may end in a pause, whose growth lies in the first cells after it.
SeriesWalk::Move PointPage::LookAhead(CellPlace place, absl::string_view payload) {
  if (place.start_ms > ahead_until_ms_) return SeriesWalk::Move::kNextSeries;
  if (ahead_until_ms_ == kNeverMs && place.start_ms - query_.to_ms() > kStreamPauseMs)
    ahead_until_ms_ = place.start_ms + kStreamPauseMs;
  api::EncodedCell cell;
  return api::SplitCell(payload, &cell) ? AddPoints(place, cell) : walk_->Damaged();
}

SeriesWalk::Move PointPage::AddPoints(CellPlace place, const api::EncodedCell& cell) {
  const bool is_behind = query_.to_ms() != 0 && place.start_ms >= query_.to_ms();
  uint64_t growths = 0;
  const bool is_sound = ForEachGrowth(cell.points, {}, [&](const StreamGrowth& growth) {
    ++growths;
    const uint64_t time_ms = growth.point->time_ms();
    if (growth.is_baseline || (is_behind && growth.since_ms >= query_.to_ms())) return;
    if (IsSilentSince(growth.since_ms, place.start_ms) && place.start_ms <= time_ms) {
      Spread(cell, growth, place.start_ms, is_behind ? query_.to_ms() : time_ms);
    } else if (!is_behind) {
      AddPart(cell, growth, StepOf(place.start_ms), time_ms, {});
    }
  });
  walk_->Charge(growths / kGrowthsPerStep);
  previous_ms_ = place.start_ms;
  return is_sound ? GoOn() : walk_->Damaged();
}

// [C-25] Only then will LookAhead find the cell from every span that ends in between.
bool PointPage::IsSilentSince(uint64_t since_ms, uint64_t start_ms) {
  const uint64_t first_ms = since_ms + kStreamPauseMs;
  if (first_ms + kStreamPauseMs >= start_ms) return false;
  return previous_ms_ <= first_ms || !walk_->HasCellIn(first_ms + 1, start_ms - kStreamPauseMs);
}

// What has happened in the cell's own interval counts in the cell's step, as all its values do.
void PointPage::Spread(const api::EncodedCell& cell, const StreamGrowth& growth, uint64_t start_ms,
                       uint64_t end_ms) {
  const auto fraction = [&growth](uint64_t time_ms) {
    return static_cast<double>(time_ms - growth.since_ms) /
           static_cast<double>(growth.point->time_ms() - growth.since_ms);
  };
  uint64_t at_ms = std::max(growth.since_ms, std::min(query_.from_ms(), start_ms));
  const uint64_t step_ms = query_.step_ms() == 0 ? kCellTimeMaxMs : query_.step_ms();
  const uint64_t stride_ms = step_ms * ((end_ms - at_ms) / step_ms / kSpreadStepsMax + 1);
  while (at_ms < end_ms && bytes_ <= kPointMemoryBytesMax) {
    uint64_t next_ms = StepOf(at_ms) + stride_ms;
    if (next_ms > start_ms || next_ms >= end_ms) next_ms = end_ms;
    AddPart(cell, growth, StepOf(at_ms), next_ms == growth.point->time_ms() ? next_ms : next_ms - 1,
            {fraction(at_ms), fraction(next_ms)});
    walk_->Charge(1);
    at_ms = next_ms;
  }
}

void PointPage::AddPart(const api::EncodedCell& cell, const StreamGrowth& growth, uint64_t step_ms,
                        uint64_t time_ms, GrowthPart part) {
  api::Histogram& values = SumAt(step_ms).values;
  const size_t before = values.MemoryBytes();
  values.Describe(cell.kind, cell.unit);
  AddGrowth(growth.point->total, growth.before, time_ms, &values, part);
  Grew(std::max(values.MemoryBytes(), before) - before);
}

bool PointPage::AddCell(CellPlace place, absl::string_view payload) {
  const uint64_t step_ms = StepOf(place.start_ms);
  if (!walk_->EndsAfter(place, query_.from_ms())) {
    const std::optional<api::Histogram::Outline> earlier = api::Histogram::Inspect(payload);
    if (earlier.has_value() && has_total_) TakeLast(*earlier, payload, step_ms);
    return earlier.has_value();
  }
  api::Histogram& values = SumAt(step_ms).values;
  const size_t before = values.MemoryBytes();
  api::Histogram::Outline cell;
  if (!values.AddValues(payload, &cell)) return false;
  if (has_total_) TakeLast(cell, payload, step_ms);
  Grew(std::max(values.MemoryBytes(), before) - before);
  walk_->page().set_cells(walk_->page().cells() + 1);
  return true;
}

bool PointPage::AddPackedCell(CellPlace place, absl::string_view payload,
                              const api::EncodedCell& cell) {
  if (!api::UnpackSamples(cell.samples, &unpacked_)) return false;
  walk_->Charge(unpacked_.size() / kPointSamplesPerStep);
  api::MergeValuesOverStale(unpacked_, &samples_);
  if (cell.counted.count == 0) {
    walk_->page().set_cells(walk_->page().cells() + 1);
    return true;
  }
  api::Histogram counted;
  if (!counted.AddEncoded(payload)) return false;
  counted.TakeSamples();
  return AddCell(place, counted.Encode());
}

// A sample counts as if it were in a cell of the level for its age, like any other value.
void PointPage::AddSamplesBefore(uint64_t end_ms) {
  const CellLevels& levels = walk_->levels();
  const uint64_t span_end_ms = query_.to_ms() == 0 ? kNeverMs : query_.to_ms();
  const uint64_t first_ms =
      query_.from_ms() - std::min(query_.from_ms(), walk_->read().look_back_ms());
  auto sample = samples_.begin();
  while (sample != samples_.end() && sample->time_ms < end_ms) {
    const int level =
        std::min(levels.LevelFor(sample->time_ms, walk_->read().now_ms()), levels.last());
    const CellPlace place{levels.StartOf(level, sample->time_ms), level};
    const bool is_seen = place.start_ms < span_end_ms && walk_->EndsAfter(place, first_ms);
    const bool counts = is_seen && walk_->EndsAfter(place, query_.from_ms());
    const uint64_t step_ms = StepOf(place.start_ms);
    // Up to this time, all samples share that fate.
    uint64_t until_ms = place.start_ms + levels.IntervalMs(level);
    if (!is_seen) {
      until_ms = place.start_ms < span_end_ms ? levels.StartOf(level, first_ms) : kNeverMs;
    } else if (counts) {
      until_ms = std::max(
          until_ms,
          std::min(span_end_ms, query_.step_ms() == 0 ? kNeverMs : step_ms + query_.step_ms()));
    }
    api::Histogram* const values = counts ? &SumAt(step_ms).values : nullptr;
    const size_t before = counts ? values->MemoryBytes() : 0;
    do {
      if (is_seen) AddSample(*sample, step_ms, values);
    } while (++sample != samples_.end() && sample->time_ms < std::min(until_ms, end_ms));
    if (counts) Grew(std::max(values->MemoryBytes(), before) - before);
  }
  samples_.erase(samples_.begin(), sample);
}

void PointPage::AddSample(api::Sample sample, uint64_t step_ms, api::Histogram* values) {
  if (std::binary_search(added_.begin(), added_.end(), sample,
                         [](api::Sample a, api::Sample b) { return a.time_ms < b.time_ms; })) {
    return;
  }
  const double value = api::DoubleOfBits(sample.bits);
  if (sample.bits == api::kStaleSampleBits) EndLastAt(sample.time_ms);
  if (!api::IsRecordable(value)) return;
  if (values != nullptr) {
    values->Describe(api::MetricKind::kSample, "");
    values->Add(value, sample.time_ms);
  }
  if (has_total_) SetLast(value, sample.time_ms, step_ms);
}

void PointPage::TakeLast(const api::Histogram::Outline& cell, absl::string_view payload,
                         uint64_t step_ms) {
  if (cell.kind == api::MetricKind::kCounter || cell.kind == api::MetricKind::kHistogram) {
    has_total_ = false;
    last_.clear_valid_until_ms();
    return;
  }
  if (cell.count == 0) {
    CheckStaleness();
  } else {
    SetLast(cell.last, cell.last_time_ms, step_ms);
  }
  if (cell.has_samples) sampled_cell_.assign(payload.data(), payload.size());
  if (cell.kind == api::MetricKind::kGauge) EndLastAt(EndInCell(payload));
}

void PointPage::SetLast(double value, uint64_t time_ms, uint64_t step_ms) {
  if (last_.valid_until_ms() != 0 && time_ms < last_.last_time_ms()) return;
  if (last_.step_ms() < step_ms) SettleLast(step_ms);
  last_.set_last(value);
  last_.set_last_time_ms(time_ms);
  last_.set_valid_until_ms(std::min(time_ms, kCellTimeMaxMs) + window_ms_);
  last_.set_step_ms(step_ms);
  sampled_cell_.clear();
}

void PointPage::EndLastAt(uint64_t stale_ms) {
  if (stale_ms <= last_.last_time_ms()) return;
  // Rounding up must not reach the marker, because the successor of the series begins with it.
  const uint64_t end_ms = RoundInWindow(stale_ms, window_ms_) - RoundInWindow(1, window_ms_);
  last_.set_valid_until_ms(
      std::min(last_.valid_until_ms(), std::max(end_ms, last_.last_time_ms())));
}

void PointPage::CheckStaleness() {
  if (sampled_cell_.empty()) return;
  scratch_.Clear();
  if (!scratch_.AddEncoded(sampled_cell_)) walk_->Damaged();
  sampled_cell_.clear();
  for (const api::Sample& sample : scratch_.samples()) {
    if (sample.bits == api::kStaleSampleBits) EndLastAt(sample.time_ms);
  }
}

void PointPage::SettleLast(uint64_t end_ms) {
  CheckStaleness();
  if (last_.valid_until_ms() == 0) return;
  const uint64_t until_ms = RoundInWindow(last_.valid_until_ms(), window_ms_);
  last_.clear_valid_until_ms();
  const uint64_t span_end_ms = query_.to_ms() == 0 ? kNeverMs : query_.to_ms();
  end_ms = std::min({end_ms, span_end_ms, until_ms + 1});
  uint64_t step_ms = last_.step_ms();
  for (int steps = 0; step_ms < end_ms && steps < kStepsOfValueMax; ++steps) {
    const uint64_t next_ms = query_.step_ms() == 0 ? kNeverMs : step_ms + query_.step_ms();
    PointTotal& total = SumAt(step_ms).total;
    const size_t before = total.HeapBytes();
    if (steps == 0) total.Advance(last_.last_time_ms());
    // All values that outlast the step share one part.
    total.Add({until_ms >= next_ms ? kNeverMs : until_ms, last_.last(), 1});
    Grew(total.HeapBytes() - before);
    if (steps > 0) walk_->Charge(1);
    step_ms = next_ms;
  }
}

void PointPage::OnEnd() {
  storage::v1::TimeseriesPage& page = walk_->page();
  AddSamplesBefore(kNeverMs);
  CheckStaleness();
  // A read ends within a series if its pieces do.
  const std::string& next = page.resume_key().empty() ? walk_->read().end() : page.resume_key();
  if (last_.valid_until_ms() != 0 && absl::StartsWith(next, last_.series())) {
    *page.mutable_open_series() = last_;
  } else {
    SettleLast(kNeverMs);
  }
  uint64_t bytes = 0;
  for (const auto& [group, steps] : groups_) {
    for (const auto& [step_ms, sum] : steps) {
      if (sum.values.empty() && sum.total.parts().empty()) continue;
      storage::v1::TimeseriesRow* const row = page.add_rows();
      row->set_key(group);
      AppendFixed64(step_ms, row->mutable_key());
      row->set_histogram(sum.values.Encode());
      for (const PointTotal::Part& part : sum.total.parts()) {
        storage::v1::TotalPart* const sent = row->add_totals();
        sent->set_valid_until_ms(part.valid_until_ms);
        sent->set_sum(part.sum);
        sent->set_series(part.series);
      }
      bytes += row->ByteSizeLong();
    }
  }
  if (bytes > kSeriesPageBytesMax) walk_->Refuse(kTooManyPoints);
}

}  // namespace rasputin::kv
