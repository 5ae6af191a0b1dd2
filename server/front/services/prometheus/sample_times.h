// Chooses the times at which the cells of OTLP and Record appear as samples.
//
// Each cell gives a sample at its newest value. PromQL needs more: one within 5 minutes of any
// time, and two in the brackets of `rate`. So the line between two cells gets further samples, at
// most half of the brackets apart. Senders of deltas are silent while nothing happens, so their
// totals are repeated at both ends of a pause, or a single event would be no increase. The
// functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SAMPLE_TIMES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SAMPLE_TIMES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "absl/types/span.h"
#include "server/front/services/prometheus/selector.h"

namespace rasputin::server {

// A series without a cell for longer than this has paused. So a read also needs the cells that lie
// up to this long before and after its window.
inline constexpr uint64_t kSeriesPauseMs = 120'000;

struct CellTimes {
  uint64_t start_ms = 0;
  uint64_t interval_ms = 0;
  uint64_t newest_ms = 0;  // It lies within the cell.
  // If this is not 0, the series has ended then, after `newest_ms` and before that of the next
  // cell.
  uint64_t ended_ms = 0;
  // If this is not 0, the cell's growth has happened evenly since then, beside that of other cells.
  uint64_t since_ms = 0;
  // It gets no sample of its own if the series goes on. Uneven gaps would lower PromQL's rates.
  bool is_inner = false;
};

enum class Course : uint8_t {
  kGauge,
  kCumulative,  // A total whose sender also reports that nothing has happened.
  kDeltas,      // A total that stands still during a pause.
};

// The sample lies on the line from the value before `cell` to the value after it.
struct SampleTime {
  uint64_t time_ms = 0;
  size_t cell = 0;
  double share = 1;
  bool is_end = false;  // It is a stale marker instead.
};

// The cells must ascend by `newest_ms`. The result ascends strictly, and lies within the window. It
// is incomplete if it has more than `times_max`.
std::vector<SampleTime> ChooseSampleTimes(absl::Span<const CellTimes> cells, Course course,
                                          const SampleWindow& window, uint64_t now_ms,
                                          size_t times_max);

// Gives `emit` the running total after each cell [C-25]. `add(value, factor, &sum)` adds a multiple
// of a value, and `growth(i)` is that of a cell. The cells must ascend by `newest_ms`.
template <typename Value, typename Growth, typename Add, typename Emit>
void AddUpCells(absl::Span<const CellTimes> cells, Value total, const Value& zero, Growth growth,
                Add add, Emit emit) {
  const auto is_spread = [cells](size_t i) {
    return i > 0 && cells[i].since_ms != 0 && cells[i].since_ms < cells[i - 1].newest_ms;
  };
  const auto per_ms = [cells](size_t i) {
    return 1 / static_cast<double>(cells[i].newest_ms - cells[i].since_ms);
  };
  std::vector<size_t> waiting;
  for (size_t i = 0; i < cells.size(); ++i) {
    if (is_spread(i)) waiting.push_back(i);
  }
  std::ranges::stable_sort(waiting, std::greater(),
                           [cells](size_t i) { return cells[i].since_ms; });
  Value slope = zero;
  for (size_t i = 0, open = 0; i < cells.size(); ++i) {
    const uint64_t now_ms = cells[i].newest_ms;
    if (open > 0) add(slope, static_cast<double>(now_ms - cells[i - 1].newest_ms), &total);
    for (; !waiting.empty() && cells[waiting.back()].since_ms < now_ms;
         waiting.pop_back(), ++open) {
      const size_t one = waiting.back();
      const Value& whole = growth(one);
      add(whole, per_ms(one) * static_cast<double>(now_ms - cells[one].since_ms), &total);
      add(whole, per_ms(one), &slope);
    }
    if (!is_spread(i)) {
      add(growth(i), 1, &total);
    } else if (--open > 0) {
      add(growth(i), -per_ms(i), &slope);
    } else {
      slope = zero;
    }
    emit(total);
  }
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SAMPLE_TIMES_H_
