// Finds the values that a sender has counted between two points of a cumulative stream [C-21].
//
// storage/v1/timeseries.proto defines a RunningTotal. The functions are pure.

#ifndef RASPUTIN_KV_TIMESERIES_RUNNING_TOTAL_H_
#define RASPUTIN_KV_TIMESERIES_RUNNING_TOTAL_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// Returns whether its numbers are recordable, its bounds ascend, and its counts add up. The other
// functions rely on this.
bool IsPossible(const storage::v1::RunningTotal& total);
// Checks only the sum and the extremes.
bool HasPossibleSummary(const storage::v1::RunningTotal& total);
// Returns false unless the bytes are a possible total. A restored last point may have any bytes.
bool DecodeTotal(absl::string_view bytes, storage::v1::RunningTotal* total);

// Joins exponential buckets, if `scale` is lower than that of the total.
void LowerScale(int32_t scale, storage::v1::RunningTotal* total);

// Returns whether `total` has more values than `before`, or as a counter a greater sum.
bool HasGrown(const storage::v1::RunningTotal& total, const storage::v1::RunningTotal& before);
// Returns whether a stream can get from `before` to `total` without a reset.
bool CanFollow(const storage::v1::RunningTotal& total, const storage::v1::RunningTotal& before);
// A part of a growth, between two fractions. Adjacent parts add up to the whole, value by value.
struct GrowthPart {
  bool is_whole() const { return from == 0 && to == 1; }

  double from = 0;
  double to = 1;
};
// Adds to `cell` what `total` has beyond `before`. That is all of it if `before` is null, or if
// anything has fallen, which means a reset. The growth of a counter is one value.
void AddGrowth(const storage::v1::RunningTotal& total, const storage::v1::RunningTotal* before,
               uint64_t time_ms, api::Histogram* cell, GrowthPart part = {});
api::MetricKind KindOf(const storage::v1::RunningTotal& total);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_RUNNING_TOTAL_H_
