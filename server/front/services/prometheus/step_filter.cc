// See step_filter.h.

#include "server/front/services/prometheus/step_filter.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/casts.h"
#include "api/timeseries/cell_parts.h"
#include "kv/timeseries/levels.h"

namespace rasputin::server {
namespace {

// Without brackets, a selector begins this long before its first step by default.
constexpr int64_t kDefaultLookBackMs = 300'000;
// Prometheus allows a graph 11,000 steps. Only a subquery has more.
constexpr int64_t kFilteredStepsMax = 20'000;
// The search for an extreme reads each point once for each of the brackets that have it.
constexpr int64_t kOverlapsMax = 8;

}  // namespace

std::optional<StepFilter> StepFilter::For(const prometheus::ReadHints& hints) {
  const auto is_time = [](int64_t ms) {
    return ms >= 0 && ms <= static_cast<int64_t>(kv::kCellTimeMaxMs);
  };
  const int64_t step_ms = hints.step_ms();
  if (!is_time(hints.start_ms()) || !is_time(hints.end_ms()) || !is_time(hints.range_ms()) ||
      !is_time(step_ms) || step_ms == 0 || hints.end_ms() <= hints.start_ms() ||
      (hints.end_ms() - hints.start_ms()) / step_ms > kFilteredStepsMax) {
    return std::nullopt;
  }
  StepFilter filter;
  filter.need_ = NeedOf(hints);
  filter.step_ms_ = step_ms;
  filter.range_ms_ = hints.range_ms();
  filter.end_ms_ = hints.end_ms();
  const int64_t first_ms =
      hints.start_ms() + (hints.range_ms() == 0 ? kDefaultLookBackMs : hints.range_ms());
  // From version 3 on, a selector begins a millisecond later.
  const std::set<int64_t> phases = {first_ms % step_ms, (first_ms - 1) % step_ms,
                                    hints.end_ms() % step_ms, 0};
  for (const int64_t phase : phases)
    filter.grids_.push_back({hints.start_ms() / step_ms * step_ms + phase, -1});
  return filter;
}

StepFilter::Need StepFilter::NeedOf(const prometheus::ReadHints& hints) {
  const std::string& name = hints.func();
  if (name == "rate" || name == "increase") return Need::kEndsAndResets;
  if (name == "delta") return Need::kEnds;
  if (name == "irate" || name == "idelta" || name == "last_over_time" ||
      name == "present_over_time" || name == "absent_over_time") {
    return Need::kLastTwo;
  }
  if (hints.range_ms() > kOverlapsMax * hints.step_ms()) return Need::kAll;
  return name == "max_over_time"   ? Need::kGreatest
         : name == "min_over_time" ? Need::kLeast
                                   : Need::kAll;
}

void StepFilter::Filter(bool are_last, std::vector<SeriesPoint>* points) {
  for (const SeriesPoint& point : *points) Hold(point);
  points->clear();
  if (held_.empty()) return;
  const int64_t known_ms =
      std::min(end_ms_, TimeAt(held_.size() - 1) + (are_last ? std::max(range_ms_, step_ms_) : 0));
  int64_t wanted_ms = INT64_MAX;  // Later steps look at the points from here on.
  for (Grid& grid : grids_) {
    if (grid.next_ms < TimeAt(0)) grid.next_ms += (TimeAt(0) - grid.next_ms) / step_ms_ * step_ms_;
    for (; grid.next_ms <= known_ms; grid.next_ms += step_ms_) MarkStep(&grid);
    if (grid.next_ms <= end_ms_) wanted_ms = std::min(wanted_ms, grid.next_ms - range_ms_);
  }
  // Without brackets, the next step may look back at the last point.
  const size_t done = are_last ? held_.size() : std::min(After(wanted_ms - 1), held_.size() - 1);
  for (size_t i = 0; i < done; ++i) {
    if (held_[i].is_needed) points->push_back(held_[i].point);
  }
  held_.erase(held_.begin(), held_.begin() + static_cast<ptrdiff_t>(done));
}

void StepFilter::Hold(const SeriesPoint& point) {
  if (range_ms_ == 0) return held_.push_back({point, false});
  // Brackets pass over the markers of stale series.
  if (point.native == nullptr && point.bits == api::kStaleSampleBits) return;
  held_.push_back({point, point.native != nullptr});
  const size_t last = held_.size() - 1;
  if (need_ == Need::kEndsAndResets && last > 0 && !(ValueAt(last) >= ValueAt(last - 1)))
    held_[last].is_needed = held_[last - 1].is_needed = true;
}

void StepFilter::MarkStep(Grid* grid) {
  const size_t end = After(grid->next_ms);
  if (range_ms_ == 0) {
    if (end > 0) held_[end - 1].is_needed = true;
    return;
  }
  // Brackets include their first millisecond only before version 3.
  const size_t closed = After(grid->next_ms - range_ms_ - 1);
  const size_t open = After(grid->next_ms - range_ms_);
  if (closed < end) MarkBrackets(closed, end, grid);
  if (open != closed && open < end) MarkBrackets(open, end, grid);
}

void StepFilter::MarkBrackets(size_t begin, size_t end, Grid* grid) {
  const size_t last = end - 1;
  held_[begin].is_needed = held_[last].is_needed = true;
  if (last - begin < 2) return;
  if (need_ == Need::kLastTwo) {
    held_[last - 1].is_needed = true;
    return;
  }
  if (need_ == Need::kGreatest || need_ == Need::kLeast) {
    const double sign = need_ == Need::kGreatest ? 1 : -1;
    size_t best = begin;
    for (size_t i = begin; i < end; ++i) {
      if (sign * ValueAt(i) > sign * ValueAt(best) || std::isnan(ValueAt(best))) best = i;
    }
    held_[best].is_needed = true;
    return;
  }
  // PromQL extends a rate to an end of the brackets that is nearer than 1.1 times the mean distance
  // of the points. Only if both ends are, fewer points give the same rate.
  const int64_t margin_ms =
      std::max(TimeAt(begin) - (grid->next_ms - range_ms_), grid->next_ms - TimeAt(last));
  const double mean_ms =
      static_cast<double>(TimeAt(last) - TimeAt(begin)) / static_cast<double>(last - begin);
  if (need_ != Need::kAll && static_cast<double>(margin_ms) < 1.09 * mean_ms) return;
  for (size_t i = std::max(begin, After(grid->marked_ms)); i < end; ++i) held_[i].is_needed = true;
  grid->marked_ms = TimeAt(last);
}

size_t StepFilter::After(int64_t time_ms) const {
  const auto is_until = [time_ms](const Held& held) {
    return static_cast<int64_t>(held.point.time_ms) <= time_ms;
  };
  return std::partition_point(held_.begin(), held_.end(), is_until) - held_.begin();
}

double StepFilter::ValueAt(size_t place) const {
  return absl::bit_cast<double>(held_[place].point.bits);
}

}  // namespace rasputin::server
