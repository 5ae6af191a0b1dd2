// See cell_slices.h.

#include "server/front/services/prometheus/cell_slices.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <tuple>

#include "absl/functional/function_ref.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/running_total.h"

namespace rasputin::server {
namespace {

// The points of this much time share a slice, or those of a shorter first level.
constexpr uint64_t kSliceMs = 10'000;
// PromQL draws about this many steps at most. Points that are closer than those are joined.
constexpr uint64_t kGraphStepsMax = 10'000;

struct CellSlice {
  CellTimes times;
  api::Histogram values;
};

struct SlicesOfTrack {
  // The key has the slots of the end and the beginning, and whether there were points in between.
  std::map<std::tuple<uint64_t, uint64_t, bool>, CellSlice> slices;
  bool has_joined = false;
};

}  // namespace

bool ForEachSlice(
    const api::Histogram& cell, uint64_t first_interval_ms, const SampleWindow& window,
    absl::FunctionRef<uint32_t(const kv::StreamGrowth&)> track_of,
    absl::FunctionRef<void(uint32_t track, const CellTimes&, const api::Histogram&)> visit) {
  const uint64_t slice_ms = std::min(kSliceMs, first_interval_ms);
  const uint64_t grain_ms =
      (window.last_ms - std::min(window.first_ms, window.last_ms)) / kGraphStepsMax;
  std::map<uint32_t, SlicesOfTrack> tracks;
  const auto add = [&](const kv::StreamGrowth& growth) {
    auto& [slices, has_joined] = tracks[track_of(growth)];
    const uint64_t time_ms = growth.point->time_ms();
    const bool is_long = (growth.is_dense || growth.follows_pause()) && growth.since_ms < time_ms;
    const bool is_dense = is_long && growth.is_dense;
    has_joined |= is_dense;
    const uint64_t slot_ms = time_ms - time_ms % slice_ms;
    const auto [entry, is_new] =
        slices.try_emplace({slot_ms, is_long ? growth.since_ms / slice_ms : 0, is_dense});
    auto& [times, values] = entry->second;
    if (is_new) {
      times.since_ms = is_long ? growth.since_ms : 0;
      times.start_ms = is_dense ? std::min(slot_ms, growth.since_ms) : slot_ms;
      times.interval_ms = slot_ms + slice_ms - times.start_ms;
      values.Describe(cell.kind(), cell.unit());
      static_cast<void>(values.Join(cell.summary().buckets_joined));
    }
    if (!growth.is_baseline) kv::AddGrowth(growth.point->total, growth.before, time_ms, &values);
    static_cast<void>(values.AddLastPoint(
        {growth.stream, growth.point->time_ns, growth.point->total.SerializeAsString()}));
  };
  if (!kv::ForEachGrowth(cell.points(), {grain_ms, grain_ms}, add)) return false;
  for (auto& [track, of_track] : tracks) {
    for (auto& [key, slice] : of_track.slices) {
      slice.times.is_inner = of_track.has_joined && key != of_track.slices.rbegin()->first;
      if (!slice.values.empty()) visit(track, slice.times, slice.values);
    }
  }
  return true;
}

}  // namespace rasputin::server
