// See total_points.h.

#include "server/front/services/prometheus/total_points.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_end.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/services/prometheus/native_buckets.h"

namespace rasputin::server {
namespace {

// What the first pass over the cells finds out.
struct TotalOutline {
  struct Cell {
    CellTimes times;
    const HeldCell* held;
  };

  void AddBuckets(const api::ExponentialBuckets& buckets) {
    is_exponential |= !buckets.empty();
    like.zero_threshold = std::max(like.zero_threshold, buckets.zero_threshold);
    if (!buckets.positive.empty() || !buckets.negative.empty())
      like.schema = std::max(kNativeSchemaMin, std::min(like.schema, buckets.scale));
  }

  std::vector<Cell> cells;
  NativeBuckets like;
  api::Histogram origin;  // What the senders of the first cell have counted since their start.
  bool is_exponential = false;
  bool has_last_points = false;
};

void PlaceTotalEnds(const std::vector<uint64_t>& ends_ms, std::vector<TotalOutline::Cell>* cells) {
  for (const uint64_t end_ms : ends_ms) {
    const auto next = std::partition_point(cells->begin(), cells->end(), [end_ms](const auto& one) {
      return one.times.newest_ms < end_ms;
    });
    if (next == cells->begin() || (next != cells->end() && next->times.start_ms <= end_ms))
      continue;
    uint64_t& ended_ms = std::prev(next)->times.ended_ms;
    if (ended_ms == 0) ended_ms = end_ms;
  }
}

TotalOutline OutlineTotals(const std::vector<HeldCell>& cells) {
  TotalOutline outline;
  outline.like.schema = kNativeSchemaMax;
  std::vector<uint64_t> ends_ms;
  api::Histogram cell;
  for (const HeldCell& held : cells) {
    cell.Clear();
    CHECK(cell.AddEncoded(held.bytes));
    uint64_t newest_ms = cell.summary().count == 0 ? 0 : cell.summary().last_time_ms;
    for (const api::LastPoint& last_point : cell.last_points()) {
      if (last_point.stream == kv::kEndStream) {
        ends_ms.push_back(last_point.time_ns / 1'000'000);
        continue;
      }
      outline.has_last_points = true;
      newest_ms = std::max(newest_ms, last_point.time_ns / 1'000'000);
      storage::v1::RunningTotal total;
      if (!outline.cells.empty() || !kv::DecodeTotal(last_point.state, &total)) continue;
      outline.is_exponential |= total.shape() == storage::v1::RunningTotal::SHAPE_EXPONENTIAL;
      if (!total.is_superseded()) kv::AddGrowth(total, nullptr, 0, &outline.origin);
    }
    if (newest_ms == 0) continue;
    outline.AddBuckets(cell.exponential());
    newest_ms = std::clamp(newest_ms, held.start_ms, held.start_ms + held.interval_ms - 1);
    outline.cells.push_back(
        {{held.start_ms, held.interval_ms, newest_ms, 0, held.since_ms, held.is_inner}, &held});
  }
  outline.AddBuckets(outline.origin.exponential());
  std::stable_sort(outline.cells.begin(), outline.cells.end(), [](const auto& a, const auto& b) {
    return a.times.newest_ms < b.times.newest_ms;
  });
  PlaceTotalEnds(ends_ms, &outline.cells);
  return outline;
}

}  // namespace

TotalPoints::TotalPoints(const std::vector<HeldCell>& cells, const SampleWindow& window,
                         uint64_t now_ms, uint64_t bytes_max, CellPoints::Report* report) {
  const TotalOutline outline = OutlineTotals(cells);
  if (!outline.is_exponential || outline.cells.empty()) return;
  const NativeBuckets& like = outline.like;
  NativeBuckets total = NativeBuckets::FromCell(outline.origin, like).value_or(like);
  std::vector<CellTimes> times;
  for (const TotalOutline::Cell& one : outline.cells) times.push_back(one.times);
  api::Histogram cell;
  const auto growth_of = [&](size_t index) {
    cell.Clear();
    CHECK(cell.AddEncoded(outline.cells[index].held->bytes));
    // Prometheus has no buckets for a scale below its least schema.
    return NativeBuckets::FromCell(cell, like).value_or(like);
  };
  if (const NativeBuckets first = growth_of(0); total.count >= first.count) total.Add(first, -1);
  const auto add = [](const NativeBuckets& value, double factor, NativeBuckets* sum) {
    sum->Add(value, factor);
  };
  AddUpCells(times, total, like, growth_of, add, [&](const NativeBuckets& after) {
    if (report->bytes > bytes_max) return;
    report->bytes += sizeof(NativeLine) + total.MemoryBytes() + after.MemoryBytes();
    lines_.push_back(
        std::make_shared<const NativeLine>(NativeLine{"", std::exchange(total, after), after}));
  });
  if (report->bytes > bytes_max) return;
  times_ = ChooseSampleTimes(times, outline.has_last_points ? Course::kCumulative : Course::kDeltas,
                             window, now_ms, bytes_max / sizeof(SampleTime));
  report->bytes += times_.size() * sizeof(SampleTime);
}

const SeriesPoint* TotalPoints::Peek() {
  if (next_ == times_.size()) return nullptr;
  const SampleTime& time = times_[next_];
  point_ = {time.time_ms, absl::bit_cast<uint64_t>(time.share), lines_[time.cell]};
  if (time.is_end) point_ = {time.time_ms, api::kStaleSampleBits};
  return &point_;
}

}  // namespace rasputin::server
