// See series_family.h.

#include "server/front/services/prometheus/series_family.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_end.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::server {
namespace {

constexpr double kNoBound = std::numeric_limits<double>::infinity();
// Derived bounds are 19% apart, like those of an exponential histogram with the scale 2.
constexpr double kBoundsPerDoubling = 4;
// Without a further bound, its values count in the next wider bucket.
constexpr size_t kSharedBoundsMax = 4096;
constexpr size_t kBoundBytes = 48;

// Returns the two derived bounds between which a value lies.
std::pair<double, double> DerivedBounds(double value) {
  if (value == 0) return {0, 0};
  const double place = kBoundsPerDoubling * std::log2(std::abs(value));
  const double above = value > 0 ? std::ceil(place) : std::floor(place) + 1;
  const double greater = std::exp2(above / kBoundsPerDoubling);
  const double less = std::exp2((above - 1) / kBoundsPerDoubling);
  return value > 0 ? std::pair(less, greater) : std::pair(-greater, -less);
}

std::vector<api::Sample> SamplesAt(const std::vector<SampleTime>& times,
                                   const std::vector<double>& line) {
  std::vector<api::Sample> samples;
  samples.reserve(times.size());
  for (const SampleTime& time : times) {
    const double before = line[time.cell];
    const double after = line[time.cell + 1];
    const double value = time.share == 1 ? after : before + time.share * (after - before);
    samples.push_back(
        {time.time_ms, time.is_end ? api::kStaleSampleBits : absl::bit_cast<uint64_t>(value)});
  }
  return samples;
}

bool HasBuckets(api::MetricKind kind) {
  return kind != api::MetricKind::kGauge && kind != api::MetricKind::kCounter;
}

}  // namespace

SeriesFamily::SeriesFamily(std::string name, api::MetricKind kind, LabelSet labels,
                           Selector* selector, BucketBounds* bounds, bool adds_bounds)
    : name_(std::move(name)),
      kind_(kind),
      labels_(std::move(labels)),
      selector_(selector),
      bounds_(HasBuckets(kind) && selector->AdmitsName(name_ + "_bucket") ? bounds : nullptr),
      is_wanted_(bounds_ != nullptr || selector->AdmitsName(name_) ||
                 (HasBuckets(kind) && (selector->AdmitsName(name_ + "_sum") ||
                                       selector->AdmitsName(name_ + "_count")))),
      adds_bounds_(adds_bounds) {}

size_t SeriesFamily::Add(const CellTimes& times, const api::Histogram& cell) {
  if (!is_wanted_) return 0;
  uint64_t newest_ms = 0;
  size_t bytes = 0;
  for (const api::LastPoint& last_point : cell.last_points()) {
    if (last_point.stream == kv::kEndStream) {
      ends_ms_.push_back(last_point.time_ns / 1'000'000);
      bytes += sizeof(uint64_t);
    } else {
      newest_ms = std::max(newest_ms, last_point.time_ns / 1'000'000);
    }
  }
  if (cell.summary().count == 0 && (newest_ms == 0 || kind_ == api::MetricKind::kGauge))
    return bytes;
  const size_t bounds_before = bounds_ == nullptr ? 0 : bounds_->size();
  if (cells_.empty()) TakeOrigin(cell);
  has_checkpoints_ = has_checkpoints_ || newest_ms != 0;
  Values& values = cells_.emplace_back(ValuesOf(cell));
  newest_ms = std::max(newest_ms, values.times.newest_ms);
  values.times = times;
  values.times.newest_ms =
      std::clamp(newest_ms, times.start_ms, times.start_ms + times.interval_ms - 1);
  const size_t buckets = values.buckets.size() + (cells_.size() == 1 ? origin_.buckets.size() : 0);
  return bytes + sizeof(Values) + buckets * sizeof(std::pair<double, double>) +
         (bounds_ == nullptr ? 0 : bounds_->size() - bounds_before) * kBoundBytes;
}

void SeriesFamily::TakeOrigin(const api::Histogram& cell) {
  api::Histogram sum;
  for (const api::LastPoint& last_point : cell.last_points()) {
    storage::v1::RunningTotal total;
    if (!kv::DecodeTotal(last_point.state, &total) || total.is_superseded()) continue;
    kv::AddGrowth(total, nullptr, 0, &sum);
    is_summary_ = total.is_summary();
  }
  origin_ = ValuesOf(sum);
}

SeriesFamily::Values SeriesFamily::ValuesOf(const api::Histogram& cell) {
  const api::Histogram::Summary summary = cell.summary();
  const std::string& function = selector_->window().function;
  Values values;
  values.times.newest_ms = summary.last_time_ms;
  values.count = static_cast<double>(summary.count);
  values.sum = summary.sum;
  // The last value of a long cell would hide its peaks from these functions.
  values.level = function == "max_over_time"                         ? summary.max
                 : function == "min_over_time"                       ? summary.min
                 : function == "avg_over_time" && summary.count != 0 ? values.sum / values.count
                                                                     : summary.last;
  if (bounds_ != nullptr) CountBuckets(cell, &values);
  return values;
}

void SeriesFamily::CountBuckets(const api::Histogram& cell, Values* values) {
  std::vector<std::pair<double, double>> counts;
  const auto count = [&](double low, double high, uint64_t number) {
    for (const double bound : {low, high}) {
      if (adds_bounds_ && std::isfinite(bound) && bounds_->size() < kSharedBoundsMax)
        bounds_->insert(bound);
    }
    if (number != 0) counts.emplace_back(high, static_cast<double>(number));
  };
  uint64_t in_spans = 0;
  for (const api::Span& span : cell.spans()) in_spans += span.count;
  if (in_spans == cell.summary().count) {
    for (const api::Span& span : cell.spans()) count(span.low, span.high, span.count);
  } else {
    for (const api::Span& span : cell.Intervals()) {
      const auto [low, high] = DerivedBounds(span.low / 2 + span.high / 2);
      count(low, high, span.count);
    }
  }
  std::sort(counts.begin(), counts.end());
  double so_far = 0;
  for (const auto& [bound, number] : counts) {
    if (values->buckets.empty() || values->buckets.back().first != bound)
      values->buckets.emplace_back(bound, 0);
    values->buckets.back().second = so_far += number;
  }
  values->buckets = std::vector(values->buckets);
}

void SeriesFamily::Render(uint64_t now_ms, size_t samples_max, const Sink& sink) {
  // A late value can lie in a long cell that overlaps shorter ones.
  std::stable_sort(cells_.begin(), cells_.end(), [](const Values& a, const Values& b) {
    return a.times.newest_ms < b.times.newest_ms;
  });
  PlaceEnds();
  std::vector<CellTimes> of_cells;
  of_cells.reserve(cells_.size());
  for (const Values& values : cells_) of_cells.push_back(values.times);
  const SampleWindow& window = selector_->window();
  const auto choose_times = [&](Course course) {
    return ChooseSampleTimes(of_cells, course, window, now_ms,
                             window.WantsOnlyLabels() ? 0 : samples_max);
  };
  if (kind_ != api::MetricKind::kCounter && kind_ != api::MetricKind::kHistogram) {
    std::string key = SelectedKey("", "");
    const std::vector<SampleTime> times = choose_times(Course::kGauge);
    if (!key.empty() && !times.empty() && !sink(std::move(key), SamplesAt(times, Levels()))) return;
    if (kind_ == api::MetricKind::kGauge) return;
  }
  const std::vector<SampleTime> times =
      choose_times(has_checkpoints_ ? Course::kCumulative : Course::kDeltas);
  bool goes_on = !times.empty();
  const auto give = [&](const std::string& suffix, const std::string& bound, const Measure& of) {
    std::string key = goes_on ? SelectedKey(suffix, bound) : "";
    if (key.empty()) return;
    goes_on =
        sink(std::move(key), window.WantsOnlyLabels() ? std::vector<api::Sample>()
                                                      : SamplesAt(times, Totals(of_cells, of)));
  };
  const Measure sum = [](const Values& values) { return values.sum; };
  const Measure count = [](const Values& values) { return values.count; };
  if (kind_ == api::MetricKind::kCounter) return give("", "", sum);
  give("_sum", "", sum);
  give("_count", "", count);
  // A summary has no buckets in Prometheus. Its released one answers only a query for it.
  if (bounds_ == nullptr || (is_summary_ && selector_->AdmitsName(name_ + "_count"))) return;
  give("_bucket", BoundText(kNoBound), count);
  for (auto bound = bounds_->begin(); goes_on && bound != bounds_->end(); ++bound) {
    give("_bucket", BoundText(*bound), [bound](const Values& values) {
      const auto above = std::upper_bound(values.buckets.begin(), values.buckets.end(),
                                          std::pair(*bound, kNoBound));
      return above == values.buckets.begin() ? 0 : std::prev(above)->second;
    });
  }
}

void SeriesFamily::PlaceEnds() {
  for (const uint64_t end_ms : ends_ms_) {
    const auto next = std::partition_point(cells_.begin(), cells_.end(), [=](const Values& values) {
      return values.times.newest_ms < end_ms;
    });
    // A cell does not tell when the series went on within it.
    if (next == cells_.begin() || (next != cells_.end() && next->times.start_ms <= end_ms))
      continue;
    uint64_t& ended_ms = std::prev(next)->times.ended_ms;
    if (ended_ms == 0 || end_ms < ended_ms) ended_ms = end_ms;
  }
}

std::vector<double> SeriesFamily::Levels() const {
  std::vector<double> line = {cells_.front().level};
  for (const Values& values : cells_) line.push_back(values.level);
  return line;
}

std::vector<double> SeriesFamily::Totals(const std::vector<CellTimes>& times,
                                         const Measure& measure) const {
  std::vector<double> growths;
  growths.reserve(cells_.size());
  for (const Values& values : cells_) growths.push_back(measure(values));
  const double origin = measure(origin_);
  std::vector<double> line = {origin == 0 ? 0 : std::max(0.0, origin - growths.front())};
  line.reserve(cells_.size() + 1);
  // Rounding must not let a total fall, which would be a reset.
  const double least = std::ranges::min(growths) < 0 ? -kNoBound : 0;
  AddUpCells(
      times, line[0], 0.0, [&growths](size_t i) { return growths[i]; },
      [least](double value, double factor, double* sum) {
        *sum = std::max(least, *sum + value * factor);
      },
      [&line](double total) { line.push_back(total); });
  return line;
}

std::string SeriesFamily::SelectedKey(const std::string& suffix, const std::string& bound) const {
  LabelSet labels = labels_;
  ImposeLabel(kNameLabel, name_ + suffix, &labels);
  if (!bound.empty()) ImposeLabel(kBoundLabel, bound, &labels);
  std::string key = LabelSetKey(labels);
  return selector_->Admits(key) ? key : "";
}

}  // namespace rasputin::server
