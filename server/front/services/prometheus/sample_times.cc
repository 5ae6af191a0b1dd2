// See sample_times.h.

#include "server/front/services/prometheus/sample_times.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/types/span.h"

namespace rasputin::server {
namespace {

// Prometheus looks back so far for the newest sample.
constexpr uint64_t kPromqlLookBackMs = 300'000;
// OpenTelemetry exports so often by default.
constexpr uint64_t kUsualExportMs = 60'000;
constexpr uint64_t kSpacingMinMs = 1000;
// The brackets of a query hold this many samples of a pause, unless they are short.
constexpr uint64_t kPauseSamples = 20;

class TimeChooser {
 public:
  TimeChooser(Course course, const SampleWindow& window, size_t times_max)
      : course_(course),
        window_(window),
        times_max_(times_max),
        spacing_ms_(std::max(kSpacingMinMs,
                             (window.range_ms == 0 ? kPromqlLookBackMs : window.range_ms) / 2)),
        pause_spacing_ms_(
            std::max(std::min(kUsualExportMs, spacing_ms_), window.range_ms / kPauseSamples)),
        pause_samples_(std::max(kPromqlLookBackMs, window.range_ms) / pause_spacing_ms_) {}

  // A stream of this or a later cell has reported without a pause since `alive_ms`.
  void AddCell(size_t index, const CellTimes& cell, uint64_t alive_ms, bool goes_on) {
    const bool is_coarse = cell.interval_ms > spacing_ms_;
    const bool begins = index == 0 || has_ended_ || alive_ms > newest_ms_ + kSeriesPauseMs;
    // The value of a gauge before a pause says nothing about the time after it.
    const bool is_level = begins && course_ == Course::kGauge;
    uint64_t from_ms = newest_ms_;
    if (begins) {
      // A long cell has many points, whose growth would be missing without a sample before them.
      const bool has_growth = course_ == Course::kCumulative && cell.interval_ms > kUsualExportMs;
      from_ms = is_coarse || has_growth ? cell.start_ms : cell.newest_ms;
      if (course_ == Course::kDeltas) {
        from_ms =
            std::min(cell.start_ms, std::max(cell.newest_ms, kUsualExportMs) - kUsualExportMs);
      }
      if (has_ended_) from_ms = std::max(from_ms, newest_ms_ + 1);
      if (course_ == Course::kDeltas) {
        if (index > 0) StandStillAfter(index - 1, from_ms);
        StandStillBefore(index, from_ms);
      }
      Add({from_ms, index, is_level ? 1.0 : 0.0});
    }
    stretches_.push_back({index, from_ms, cell.newest_ms, is_level});
    newest_ms_ = cell.newest_ms;
    if (cell.is_inner && goes_on && !begins) return;
    if (is_coarse || course_ != Course::kGauge) Spread();
    stretches_.clear();
    Add({cell.newest_ms, index, 1});
    has_ended_ = cell.ended_ms != 0;
    if (!has_ended_) return;
    Add({cell.ended_ms, index, 1, /*is_end=*/true});
    newest_ms_ = cell.ended_ms;
  }

  std::vector<SampleTime> Finish(size_t last, uint64_t now_ms) {
    const uint64_t known_ms = std::min(now_ms, window_.last_ms + kSeriesPauseMs);
    if (course_ == Course::kDeltas && known_ms > newest_ms_ + kSeriesPauseMs)
      StandStillAfter(last, known_ms);
    return std::move(times_);
  }

 private:
  // In this time, the line leads to the value after a cell.
  struct Stretch {
    size_t index;
    uint64_t from_ms;
    uint64_t to_ms;
    bool is_level;  // The line has that value all the time.
  };

  // Of two samples with one time, the later holds.
  void Add(SampleTime time) {
    if (!window_.Contains(time.time_ms) || times_.size() > times_max_) return;
    if (!times_.empty() && times_.back().time_ms == time.time_ms) times_.pop_back();
    if (times_.empty() || times_.back().time_ms < time.time_ms) times_.push_back(time);
  }

  void StandStillAfter(size_t index, uint64_t end_ms) {
    if (has_ended_) return;
    for (uint64_t i = 1; i <= pause_samples_ && newest_ms_ + i * pause_spacing_ms_ < end_ms; ++i)
      Add({newest_ms_ + i * pause_spacing_ms_, index, 1});
  }

  void StandStillBefore(size_t index, uint64_t end_ms) {
    const uint64_t room = (end_ms - newest_ms_) / pause_spacing_ms_;
    for (uint64_t i = std::min(pause_samples_, room); i > 0; --i) {
      const uint64_t time_ms = end_ms - i * pause_spacing_ms_;
      if (time_ms > newest_ms_) Add({time_ms, index, 0});
    }
  }

  // Divides the time into equal parts, so that the samples do not depend on the window.
  void Spread() {
    auto one = stretches_.begin();
    const uint64_t from_ms = one->from_ms;
    const uint64_t length_ms = stretches_.back().to_ms - from_ms;
    if (length_ms <= spacing_ms_) return;
    const uint64_t parts = (length_ms + spacing_ms_ - 1) / spacing_ms_;
    const uint64_t part_ms = (length_ms + parts - 1) / parts;
    const uint64_t passed = (std::max(window_.first_ms, from_ms) - from_ms) / part_ms;
    for (uint64_t at_ms = std::max<uint64_t>(passed, 1) * part_ms;
         at_ms < length_ms && from_ms + at_ms <= window_.last_ms && times_.size() <= times_max_;
         at_ms += part_ms) {
      const uint64_t time_ms = from_ms + at_ms;
      while (one->to_ms < time_ms) ++one;
      Add({time_ms, one->index,
           one->is_level ? 1
                         : static_cast<double>(time_ms - one->from_ms) /
                               static_cast<double>(one->to_ms - one->from_ms)});
    }
  }

  const Course course_;
  const SampleWindow& window_;
  const size_t times_max_;
  const uint64_t spacing_ms_;
  const uint64_t pause_spacing_ms_;
  const uint64_t pause_samples_;  // A pause has at most this many at each of its ends.
  uint64_t newest_ms_ = 0;        // That of the cell before, or of its end.
  bool has_ended_ = false;
  std::vector<Stretch> stretches_;  // They follow the last sample.
  std::vector<SampleTime> times_;
};

}  // namespace

std::vector<SampleTime> ChooseSampleTimes(absl::Span<const CellTimes> cells, Course course,
                                          const SampleWindow& window, uint64_t now_ms,
                                          size_t times_max) {
  if (cells.empty()) return {};
  TimeChooser chooser(course, window, times_max);
  std::vector<uint64_t> alive_ms(cells.size());
  uint64_t dense_ms = UINT64_MAX;
  for (size_t i = cells.size(); i-- > 0;) {
    if (cells[i].since_ms != 0) dense_ms = std::min(dense_ms, cells[i].start_ms);
    alive_ms[i] = std::min(dense_ms, cells[i].start_ms);
  }
  for (size_t i = 0; i < cells.size(); ++i) {
    const bool goes_on = i + 1 < cells.size() && cells[i].ended_ms == 0 &&
                         alive_ms[i + 1] <= cells[i].newest_ms + kSeriesPauseMs;
    chooser.AddCell(i, cells[i], alive_ms[i], goes_on);
  }
  return chooser.Finish(cells.size() - 1, now_ms);
}

}  // namespace rasputin::server
