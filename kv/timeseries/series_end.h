// Notes in a cell that its series has ended, as OTLP's flag NoRecordedValue says.
//
// The note is a last point of the stream 0, which no sender has. So sums, copies and backups of
// cells keep the newest one. A later value continues the series. The functions are pure.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_END_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_END_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"

namespace rasputin::kv {

inline constexpr uint64_t kEndStream = 0;

inline void NoteEnd(uint64_t time_ms, api::Histogram* cell) {
  static_cast<void>(cell->AddLastPoint({kEndStream, time_ms * 1'000'000, {}}));
}

// Takes a well-formed cell, and returns the time of its note or 0. It is quick without last points.
inline uint64_t EndInCell(absl::string_view encoded) {
  api::EncodedCell cell;
  if ((encoded[1] & api::kLastPointsPart) == 0 || !api::SplitCell(encoded, &cell)) return 0;
  uint64_t end_ms = 0;
  api::ForEachLastPoint(cell.last_points,
                        [&end_ms](uint64_t stream, uint64_t time_ns, absl::string_view) {
                          if (stream == kEndStream) end_ms = time_ns / 1'000'000;
                        });
  return end_ms;
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_END_H_
