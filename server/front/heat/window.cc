// See window.h.

#include "server/front/heat/window.h"

#include <algorithm>

namespace rasputin::server::heat_map {
namespace {

int64_t DivideUp(int64_t value, int64_t divisor) { return (value + divisor - 1) / divisor; }

}  // namespace

Window WindowOf(const admin::v1::GetHeatMapRequest& request, uint64_t now_ms) {
  const int64_t span_ms =
      std::min(kResolutions.back().span_ms(),
               int64_t{1000} * (request.span_seconds() == 0 ? 900 : request.span_seconds()));
  const int64_t columns_max = request.columns() == 0 ? 120 : std::min(request.columns(), 360u);
  Window window;
  while (kResolutions[window.resolution].span_ms() < span_ms) ++window.resolution;
  const Resolution& resolution = kResolutions[window.resolution];
  window.column_ms = DivideUp(span_ms, columns_max * resolution.step_ms) * resolution.step_ms;
  window.columns =
      std::min(DivideUp(span_ms, window.column_ms), resolution.span_ms() / window.column_ms);
  // Columns at round times stay the same from one map to the next. Among few columns, a last one
  // that has just begun would take too much of the span away.
  const int64_t round_ms = window.columns < 10 ? resolution.step_ms : window.column_ms;
  const auto now = static_cast<int64_t>(std::min(now_ms, uint64_t{1} << 60));
  const int64_t end_ms = RoundDown(std::max<int64_t>(0, now - 1000), round_ms) + round_ms;
  window.columns = std::clamp<int64_t>(end_ms / window.column_ms, 1, window.columns);
  window.start_ms = std::max<int64_t>(0, end_ms - window.columns * window.column_ms);
  return window;
}

}  // namespace rasputin::server::heat_map
