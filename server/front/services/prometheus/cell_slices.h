// Turns the points that a cell keeps of OTLP's totals into short cells with their growth.
//
// So a rolled-up cell still says when its streams have reported, and when they have paused [C-25].
// The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_CELL_SLICES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_CELL_SLICES_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/point_chain.h"
#include "server/front/services/prometheus/sample_times.h"
#include "server/front/services/prometheus/selector.h"

namespace rasputin::server {

// Gives `visit` the slices of each track in the order of time, with a last point for each of their
// streams. `newest_ms` is not set. Returns false if the points are malformed.
bool ForEachSlice(
    const api::Histogram& cell, uint64_t first_interval_ms, const SampleWindow& window,
    absl::FunctionRef<uint32_t(const kv::StreamGrowth&)> track_of,
    absl::FunctionRef<void(uint32_t track, const CellTimes&, const api::Histogram&)> visit);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_CELL_SLICES_H_
