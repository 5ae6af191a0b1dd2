// See series_points.h.

#include "server/front/services/prometheus/series_points.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "absl/status/statusor.h"
#include "api/timeseries/cell_reader.h"
#include "api/wire/flat_fields.h"
#include "kv/timeseries/point_chain.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/services/prometheus/native_cells.h"

namespace rasputin::server {
namespace {

// After a longer time without a histogram, PromQL takes a series for ended.
constexpr uint64_t kNativePauseMs = 300'000;
// A longer cell is too coarse for PromQL, even if it is of the first level.
constexpr uint64_t kExactIntervalMaxMs = 60'000;
constexpr uint64_t kLineSpacingMinMs = 1000;
constexpr uint64_t kLinePartsMax = 4096;
// Prometheus takes a series in one frame of at most 50 MB, which holds about this many histograms.
constexpr uint64_t kExactNativesMax = 150'000;

absl::string_view NativeOfLastPoint(const api::LastPoint& last_point) {
  return api::FindBytes(last_point.state, storage::v1::RunningTotal::kNativeFieldNumber);
}

std::shared_ptr<const NativeLine> Keep(NativeLine line) {
  return std::make_shared<const NativeLine>(std::move(line));
}

// PromQL needs two points in the brackets of a query.
uint64_t SpacingFor(const SampleWindow& window) {
  return std::max(kLineSpacingMinMs, (window.range_ms == 0 ? kNativePauseMs : window.range_ms) / 2);
}

uint64_t CountChainedPoints(const std::vector<HeldCell>& cells) {
  uint64_t count = 0;
  for (const HeldCell& cell : cells) {
    api::EncodedCell parts;
    if (!api::HasPoints(cell.bytes) || !api::SplitCell(cell.bytes, &parts)) continue;
    kv::ForEachChain(parts.points, [&count](const kv::EncodedChain& chain) {
      count += chain.points - 1;
      return true;
    });
  }
  return count;
}

// A value goes before a stale marker of its time, because twin senders do not end together.
bool ComesBefore(const SeriesPoint& a, const SeriesPoint& b) {
  const auto is_stale = [](const SeriesPoint& point) {
    return point.bits == api::kStaleSampleBits && point.native == nullptr;
  };
  return a.time_ms != b.time_ms ? a.time_ms < b.time_ms : !is_stale(a) && is_stale(b);
}

}  // namespace

prometheus::Histogram SeriesPoint::ToHistogram() const {
  prometheus::Histogram message;
  if (native->exact.empty()) {
    // In this form, rounding cannot lower a bucket that stands still, which would be a reset.
    NativeBuckets between = native->from;
    NativeBuckets growth = native->to;
    const auto share = absl::bit_cast<double>(bits);
    if (between.is_gauge) {
      between.Add(native->from, -share);
    } else {
      growth.Add(native->from, -1);
    }
    between.Add(growth, share);
    message = between.ToMessage();
  } else {
    static_cast<void>(message.ParseFromString(native->exact));
  }
  message.set_timestamp(static_cast<int64_t>(time_ms));
  return message;
}

bool HasNativeHistograms(const api::Histogram& cell) {
  bool has_some = std::ranges::any_of(cell.last_points(), [](const api::LastPoint& last_point) {
    return !NativeOfLastPoint(last_point).empty();
  });
  kv::ForEachChain(cell.points(), [&has_some](const kv::EncodedChain& chain) {
    has_some |= chain.stream <= kNativeGaugeStream;
    return false;
  });
  return has_some;
}

CellPoints::CellPoints(std::vector<HeldCell> cells, const SampleWindow* window, Report* report)
    : cells_(std::move(cells)), window_(window), report_(report) {
  const auto is_earlier = [](const HeldCell& a, const HeldCell& b) {
    return a.start_ms < b.start_ms;
  };
  if (!std::is_sorted(cells_.begin(), cells_.end(), is_earlier))
    std::stable_sort(cells_.begin(), cells_.end(), is_earlier);
  if (CountChainedPoints(cells_) > kExactNativesMax) native_spacing_ms_ = SpacingFor(*window_);
}

// Of two points with one time, that of the earlier cell holds.
void CellPoints::Settle() {
  if (settled_ > 0) open_ms_ = points_[settled_ - 1].time_ms + 1;
  points_.erase(points_.begin(), points_.begin() + static_cast<ptrdiff_t>(settled_));
  next_ = settled_ = 0;
  while (settled_ == 0 && next_cell_ < cells_.size()) {
    Decode(cells_[next_cell_++]);
    if (!std::is_sorted(points_.begin(), points_.end(), ComesBefore))
      std::stable_sort(points_.begin(), points_.end(), ComesBefore);
    points_.erase(std::unique(points_.begin(), points_.end(),
                              [](const auto& a, const auto& b) { return a.time_ms == b.time_ms; }),
                  points_.end());
    const SeriesPoint limit{next_cell_ < cells_.size() ? cells_[next_cell_].start_ms : UINT64_MAX};
    settled_ =
        std::lower_bound(points_.begin(), points_.end(), limit, ComesBefore) - points_.begin();
  }
}

void CellPoints::Decode(const HeldCell& cell) {
  cell_.Clear();
  if (!cell_.AddEncoded(cell.bytes)) {
    report_->is_damaged = true;
    return;
  }
  for (const api::Sample& sample : cell_.samples()) Add({sample.time_ms, sample.bits});
  const uint64_t exact_from_ms = AddChains(cell_.points());
  for (const api::LastPoint& last_point : cell_.last_points())
    AddNative(cell, last_point, exact_from_ms);
}

// A restored point may have any bytes. The points around a reset or a pause are never skipped.
uint64_t CellPoints::AddChains(absl::string_view points) {
  uint64_t first_ms = UINT64_MAX;
  report_->is_damaged |= !kv::ForEachChain(points, [&](const kv::EncodedChain& chain) {
    kv::ChainReader reader(chain);
    const kv::TotalPoint& point = reader.point();
    while (reader.SkipSteps(point.time_ms() + native_spacing_ms_) || reader.Next()) {
      if (point.role == kv::PointRole::kCopy || point.total.native().empty()) continue;
      first_ms = std::min(first_ms, point.time_ms());
      goes_on_ |= point.time_ms() > window_->last_ms;
      if (!window_->Contains(point.time_ms())) continue;
      const std::optional<prometheus::Histogram> message = NativeOfTotal(point.total);
      if (message.has_value() && NativeBuckets::FromMessage(*message).ok())
        Add({point.time_ms(), 0, Keep({message->SerializeAsString(), {}, {}})});
    }
    return reader.ok();
  });
  return first_ms;
}

// A restored last point may have any bytes.
void CellPoints::AddNative(const HeldCell& cell, const api::LastPoint& last_point,
                           uint64_t exact_from_ms) {
  std::string exact(NativeOfLastPoint(last_point));
  prometheus::Histogram message;
  if (exact.empty() || !message.ParseFromString(exact)) return;
  absl::StatusOr<NativeBuckets> buckets = NativeBuckets::FromMessage(message);
  if (!buckets.ok()) return;
  Native native{last_point.time_ns / 1'000'000, *std::move(buckets)};
  if (last_native_.has_value() && native.time_ms <= last_native_->time_ms) last_native_.reset();
  const bool has_lost_some = cell.is_rolled_up || cell.interval_ms > kExactIntervalMaxMs;
  // A line could contradict the histograms that were sent again.
  if (has_lost_some && native.time_ms >= cell.start_ms && native.time_ms < exact_from_ms)
    LeadUpTo(cell.start_ms, native);
  if (window_->Contains(native.time_ms)) Add({native.time_ms, 0, Keep({std::move(exact), {}, {}})});
  last_native_ = std::move(native);
}

// The cell has counted all that happened since the histogram before, also across resets.
void CellPoints::LeadUpTo(uint64_t start_ms, const Native& end) {
  const NativeBuckets& last = end.buckets;
  const bool goes_on = last_native_.has_value() &&
                       last_native_->time_ms + kNativePauseMs >= start_ms &&
                       last_native_->buckets.is_gauge == last.is_gauge;
  const std::optional<NativeBuckets> growth = NativeBuckets::FromCell(cell_, last);
  if (!goes_on) {
    NativeBuckets first = last;
    if (growth.has_value() && growth->count <= last.count) first.Add(*growth, -1);
    return AddLine(std::max<uint64_t>(start_ms, 1) - 1, std::move(first), end.time_ms, last);
  }
  const auto& [from_ms, before] = *last_native_;
  // A cell counts only the whole part of each bucket of floats.
  const auto slack = static_cast<double>(last.positive.size() + last.negative.size() + 1);
  const auto counted = static_cast<double>(cell_.summary().count);
  const bool is_reset =
      !last.is_gauge && (last.count < before.count || counted > last.count - before.count + slack);
  if (!is_reset && last.CanTake(before)) {
    NativeBuckets first = last.Emptied();
    first.Add(before, 1);
    return AddLine(from_ms, std::move(first), end.time_ms, last);
  }
  if (!is_reset) return AddLine(from_ms, before, end.time_ms, before);
  // The reset gets the time at which the rate is even.
  NativeBuckets peak = before;
  uint64_t reset_ms = from_ms;
  if (growth.has_value() && growth->count > last.count && before.CanTake(last)) {
    NativeBuckets earlier = *growth;
    earlier.Add(last, -1);
    peak.Add(earlier, 1);
    const auto length_ms = static_cast<double>(end.time_ms - from_ms);
    reset_ms += static_cast<uint64_t>(length_ms * (earlier.count / growth->count));
    reset_ms = std::max(from_ms + 2, std::min(reset_ms, end.time_ms - 1)) - 1;
    AddLine(from_ms, before, reset_ms, peak);
    Add({reset_ms, 0, Keep({"", peak, peak})});
  }
  if (reset_ms + 1 >= end.time_ms) return;
  Add({reset_ms + 1, 0, Keep({"", last.Emptied(), last.Emptied()})});
  AddLine(reset_ms + 1, last.Emptied(), end.time_ms, last);
}

// The parts are equal, so the points do not depend on the window.
void CellPoints::AddLine(uint64_t from_ms, NativeBuckets from, uint64_t to_ms, NativeBuckets to) {
  if (to_ms <= from_ms || to_ms < window_->first_ms || from_ms > window_->last_ms) return;
  const uint64_t length_ms = to_ms - from_ms;
  const uint64_t spacing_ms = SpacingFor(*window_);
  const uint64_t parts = std::min(kLinePartsMax, (length_ms + spacing_ms - 1) / spacing_ms);
  if (parts < 2) return;
  const std::shared_ptr<const NativeLine> line = Keep({"", std::move(from), std::move(to)});
  for (uint64_t part = 1; part < parts; ++part) {
    const uint64_t passed_ms = length_ms * part / parts;
    const double share = static_cast<double>(passed_ms) / static_cast<double>(length_ms);
    Add({from_ms + passed_ms, absl::bit_cast<uint64_t>(share), line});
  }
}

void CellPoints::Add(SeriesPoint point) {
  goes_on_ |= point.time_ms > window_->last_ms;
  if (point.time_ms >= open_ms_ && window_->Contains(point.time_ms))
    points_.push_back(std::move(point));
}

}  // namespace rasputin::server
