// Chooses the times at which the cells of OTLP and Record appear as samples.
//
// Each cell gives a sample at its newest value. PromQL needs more: one within 5 minutes of any
// time, and two in the brackets of `rate`. So the line between two cells gets further samples, at
// most half of the brackets apart. Senders of deltas are silent while nothing happens, so their
// totals are repeated at both ends of a pause, or a single event would be no increase. The function
// is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SAMPLE_TIMES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SAMPLE_TIMES_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/types/span.h"
#include "server/front/services/prometheus/selector.h"

namespace rasputin::server {

// A longer time without a cell is a pause. The cells so far around a window have a say in it.
inline constexpr uint64_t kSeriesPauseMs = 120'000;

struct CellTimes {
  uint64_t start_ms = 0;
  uint64_t interval_ms = 0;
  uint64_t newest_ms = 0;  // It lies within the cell.
  // If this is not 0, the series has ended then, after `newest_ms` and before that of the next
  // cell.
  uint64_t ended_ms = 0;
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

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SAMPLE_TIMES_H_
