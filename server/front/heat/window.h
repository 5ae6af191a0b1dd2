// The columns of time that a request for a heat map asks for.
//
// The stores and the node that merges their reports compute the same window from the request and
// that node's clock. Times are milliseconds since 1970-01-01 UTC.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_WINDOW_H_
#define RASPUTIN_SERVER_FRONT_HEAT_WINDOW_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "api/route/full_key.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::server::heat_map {

// A store keeps its past at three resolutions.
struct Resolution {
  int64_t step_ms = 0;
  int64_t columns = 0;
  constexpr int64_t span_ms() const { return step_ms * columns; }
};
inline constexpr std::array<Resolution, 3> kResolutions = {
    {{10'000, 360}, {60'000, 1440}, {600'000, 1008}}};

// A map has at most this many events.
inline constexpr size_t kEventsShownMax = 500;
// Clocks that differ by no more than this count as equal. A question may travel for as long.
inline constexpr int64_t kClockToleranceMs = 1000;

struct Window {
  size_t resolution = 0;  // The index of the finest of kResolutions that covers the window.
  int64_t start_ms = 0;
  int64_t column_ms = 0;  // This is a multiple of the resolution's step.
  int64_t columns = 0;

  int64_t StartOf(int64_t column) const { return start_ms + column * column_ms; }
  int64_t end_ms() const { return StartOf(columns); }
};

// The last column began at least a second ago, so that its mean says something.
Window WindowOf(const admin::v1::GetHeatMapRequest& request, uint64_t now_ms);

// Returns whether a request with the collection id `wanted` asks for this collection.
constexpr bool IsShown(uint64_t wanted, uint64_t collection_id) {
  return wanted == 0 ? collection_id > api::kMetaCollectionId : collection_id == wanted;
}

// Returns the greatest multiple of `step` that is not above `value`.
constexpr int64_t RoundDown(int64_t value, int64_t step) {
  return value - (value % step + step) % step;
}

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_WINDOW_H_
