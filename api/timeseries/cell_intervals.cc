// See cell_intervals.h.

#include "api/timeseries/cell_intervals.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <vector>

#include "absl/types/span.h"
#include "api/timeseries/bucket_counts.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_contents.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/sender_buckets.h"

namespace rasputin::api {
namespace {

// Beyond this error, the ends of a bucket are more than a factor of 3 apart, and the estimate with
// the least error lies far below most values.
constexpr double kNarrowErrorMax = 0.5;

// Visits what has values, except for the shifted buckets.
template <typename Visit>
void ForEachUnshifted(const CellContents& cell, Visit visit) {
  const CellSummary& summary = cell.counted;
  const auto cut = [&](double low, double high, uint64_t count) {
    if (count == 0) return;
    visit(Span{std::clamp(low, summary.min, summary.max),
               std::clamp(high, summary.min, summary.max), count});
  };
  cell.negative.ForEach([&](int32_t bucket, uint64_t count) {
    const BucketBounds bounds = RelativeBounds(bucket, summary.buckets_joined);
    cut(-bounds.high, -bounds.low, count);
  });
  cut(0, 0, cell.zeros);
  cell.positive.ForEach([&](int32_t bucket, uint64_t count) {
    const BucketBounds bounds = RelativeBounds(bucket, summary.buckets_joined);
    cut(bounds.low, bounds.high, count);
  });
  for (const Span& span : cell.spans) cut(span.low, span.high, span.count);
  const ExponentialBuckets& exponential = cell.exponential;
  for (const ExponentialBuckets::Bucket& bucket : exponential.negative) {
    const BucketBounds bounds = ExponentialBounds(bucket.index, exponential.scale);
    cut(-bounds.high, -bounds.low, bucket.count);
  }
  cut(0 - exponential.zero_threshold, exponential.zero_threshold, exponential.zero_count);
  for (const ExponentialBuckets::Bucket& bucket : exponential.positive) {
    const BucketBounds bounds = ExponentialBounds(bucket.index, exponential.scale);
    cut(bounds.low, bounds.high, bucket.count);
  }
}

// An interval that is open to one side is represented by its other end.
double MiddleOf(const Span& span) {
  if (span.low == -kValueMax && span.high < kValueMax) return span.high;
  if (span.high == kValueMax && span.low > -kValueMax) return span.low;
  return (span.low + span.high) / 2;
}

// The clamp also keeps a compiler from fusing the multiplication with an addition.
double Times(double value, uint64_t count) {
  return std::clamp(value * static_cast<double>(count), -kSumMax, kSumMax);
}

// A value in a sender's outer bucket is bounded by what the other values leave of the sum. With a
// positive sum the least stays unknown, because a negative bound would pass for a value.
void BoundBySum(const std::vector<Span>& intervals, CellSummary* summary) {
  double lows = 0;
  double highs = 0;
  double highest_low = summary->min;
  double lowest_high = summary->max;
  for (const Span& span : intervals) {
    lows += Times(span.low, span.count);
    highs += Times(span.high, span.count);
    highest_low = std::max(highest_low, span.low);
    lowest_high = std::min(lowest_high, span.high);
  }
  const auto room = [&](double others) {
    return (std::fabs(summary->sum) + std::fabs(others)) / 0x1p30;
  };
  const bool open_below = summary->min_is_bound && summary->min == -kValueMax;
  const bool open_above = summary->max_is_bound && summary->max == kValueMax;
  if (open_above && !open_below) {
    summary->max =
        std::clamp(summary->sum - lows + highest_low + room(lows), highest_low, kValueMax);
  } else if (open_below && !open_above && summary->sum < 0) {
    summary->min =
        std::clamp(summary->sum - highs + lowest_high - room(highs), -kValueMax, lowest_high);
  }
}

// Returns the first interval with which the count reaches the rank.
const Span& AtRank(const std::vector<Span>& intervals, double rank) {
  double seen = 0;
  for (const Span& span : intervals) {
    seen += static_cast<double>(span.count);
    if (seen >= rank) return span;
  }
  return intervals.back();
}

// Returns the worst relative error of `value`, which may be infinite.
double ErrorOf(double value, double low, double high) {
  if (low == high && value == low) return 0;
  if (low <= 0 && high >= 0) return value == 0 ? 1 : std::numeric_limits<double>::infinity();
  return std::max(std::fabs((value - low) / low), std::fabs((value - high) / high));
}

// The harmonic mean is as far from both ends, if each distance is taken relative to its end.
QuantileEstimate Between(double low, double high) {
  const double value =
      low <= 0 && high >= 0 ? 0 : std::clamp(low * (2 * high / (low + high)), low, high);
  const double error = ErrorOf(value, low, high);
  return error <= 1 ? QuantileEstimate{value, low, high, error} : QuantileEstimate{0, low, high, 1};
}

// Shifted buckets alone are estimated by their middles, unless 0 would be a better estimate.
void PreferShiftedMiddle(const CellContents& cell, double rank, QuantileEstimate* estimate) {
  double seen = 0;
  int32_t found = 0;
  cell.shifted.ForEach([&](int32_t bucket, uint64_t count) {
    if (seen < rank) found = bucket;
    seen += static_cast<double>(count);
  });
  const double middle = (found + 0.5) * cell.counted.buckets_joined - 0.5;
  const double value = std::clamp(std::copysign(std::expm1(std::fabs(middle) / 100), middle),
                                  cell.counted.min, cell.counted.max);
  const double error = ErrorOf(value, estimate->low, estimate->high);
  if (error <= 1) *estimate = {value, estimate->low, estimate->high, error};
}

// Returns a quantile of the distribution from 0 to 1 that assumes least about values with this
// mean, which is at most 1/2. That is an exponential one, cut off at 1.
double LikeliestQuantile(double mean, double share) {
  if (!(mean > 1e-300)) return 0;
  double rate = 0.5 / mean;
  double step = rate;
  for (int i = 0; i < 24; ++i) {
    step /= 2;
    rate += 1 / rate - 1 / std::expm1(rate) > mean ? step : -step;
  }
  return -std::log1p(share * std::expm1(-rate)) / rate;
}

// In a wide bucket of a sender, the sum tells where the values lie. It may itself be an estimate,
// so it narrows no bound. Without a least value, those of a positive sum are taken as positive.
void EstimateBySum(const CellSummary& summary, const std::vector<Span>& intervals, double rank,
                   QuantileEstimate* estimate) {
  const double floor = summary.min_is_bound && summary.sum > 0 ? 0 : -kValueMax;
  const double low = std::max(estimate->low, floor);
  const double high = estimate->high;
  if (low < 0 || high <= low) return;
  double count = 0;
  double middles = 0;
  double leeway = 0;
  double other_leeways = 0;  // This is the sum of their squares.
  double rest = summary.sum;
  for (Span span : intervals) {
    span = {std::max(span.low, floor), std::max(span.high, floor), span.count};
    const double middle = Times(MiddleOf(span), span.count);
    const double width = Times(span.high - span.low, span.count);
    rest -= middle;
    if (span.high > low && span.low < high) {
      count += static_cast<double>(span.count);
      middles += middle;
      leeway += width;
    } else {
      other_leeways += width * width;
      if (span.high <= low) rank -= static_cast<double>(span.count);
    }
  }
  if (!(leeway * leeway > 0)) return;
  // As in least squares, the intervals with most leeway explain what their middles leave over.
  const double mean = (middles + rest / (1 + other_leeways / (leeway * leeway))) / count;
  const double share = std::clamp((rank - 0.5) / count, 1e-9, 1 - 1e-9);
  const double width = high - low;
  const double value = mean - low <= high - mean
                           ? low + width * LikeliestQuantile((mean - low) / width, share)
                           : high - width * LikeliestQuantile((high - mean) / width, 1 - share);
  estimate->value = std::clamp(value, low, high);
  estimate->error = ErrorOf(estimate->value, estimate->low, high);
}

}  // namespace

std::vector<Span> IntervalsOf(const CellContents& cell) {
  const CellSummary& summary = cell.counted;
  std::vector<Span> intervals;
  ForEachUnshifted(cell, [&](const Span& span) { intervals.push_back(span); });
  cell.shifted.ForEach([&](int32_t bucket, uint64_t count) {
    const BucketBounds bounds = ShiftedBounds(bucket, summary.buckets_joined);
    intervals.push_back({std::clamp(bounds.low, summary.min, summary.max),
                         std::clamp(bounds.high, summary.min, summary.max), count});
  });
  if (!std::is_sorted(intervals.begin(), intervals.end(), Precedes))
    std::stable_sort(intervals.begin(), intervals.end(), Precedes);
  return intervals;
}

BucketCounts ShiftedCountsOf(const CellContents& cell) {
  const CellSummary& summary = cell.counted;
  const auto bucket_of = [&](double value) {
    return DivideDown(ShiftedNumberOf(value), summary.buckets_joined);
  };
  BucketCounts counts = cell.shifted;
  ForEachUnshifted(cell,
                   [&](const Span& span) { counts.Add(bucket_of(MiddleOf(span)), span.count); });
  if (counts.empty() || summary.count == 1 || (!cell.has_relative() && !cell.has_spans()))
    return counts;
  const auto move_one = [&counts](int32_t from, int32_t to) {
    counts.Add(to, 1);
    --*counts.Cover(from, from);
  };
  if (const int32_t low = counts.Ends().first; low > bucket_of(summary.min))
    move_one(low, bucket_of(summary.min));
  if (const int32_t high = counts.Ends().second; high < bucket_of(summary.max))
    move_one(high, bucket_of(summary.max));
  return counts;
}

bool Summarize(const Distribution& sent, bool true_bounds, CellContents* cell) {
  CellSummary& summary = cell->counted;
  summary.sum = sent.sum.value_or(0);
  summary.min = sent.min.value_or(-kValueMax);
  summary.max = sent.max.value_or(kValueMax);
  summary.min_is_bound = sent.min_is_bound || !sent.min.has_value();
  summary.max_is_bound = sent.max_is_bound || !sent.max.has_value();
  // Without values, senders give any min and max, such as infinities.
  const auto has_values = [](const Span& span) { return span.count != 0; };
  if (cell->exponential.empty() &&
      std::none_of(cell->spans.begin(), cell->spans.end(), has_values)) {
    summary = {};
    return true;
  }
  if (!IsPossible(summary)) return false;
  const std::vector<Span> intervals = IntervalsOf(*cell);
  double low = kValueMax;
  double high = -kValueMax;
  double sum = 0;
  for (const Span& span : intervals) {
    low = std::min(low, true_bounds ? span.low : MiddleOf(span));
    high = std::max(high, true_bounds ? span.high : MiddleOf(span));
    sum += Times(MiddleOf(span), span.count);
    AddSaturating(span.count, &summary.count);
  }
  if (!true_bounds && sent.spans.size() == 1)
    low = high =
        std::clamp(summary.sum / static_cast<double>(summary.count), summary.min, summary.max);
  if (summary.min_is_bound) summary.min = low;
  if (summary.max_is_bound) summary.max = high;
  if (!sent.sum.has_value()) {
    summary.sum = std::clamp(sum, -kSumMax, kSumMax);
  } else if (summary.min == -kValueMax || summary.max == kValueMax) {
    BoundBySum(IntervalsOf(*cell), &summary);
  }
  if (!true_bounds) summary.min_is_bound = summary.max_is_bound = false;
  const double mean = summary.sum / static_cast<double>(summary.count);
  summary.last = summary.max_is_bound ? std::clamp(mean, summary.min, summary.max) : summary.max;
  return true;
}

std::vector<QuantileEstimate> EstimateQuantiles(const CellContents& cell,
                                                absl::Span<const double> quantiles) {
  if (quantiles.empty()) return {};
  const CellSummary& summary = cell.counted;
  std::vector<Span> by_low = IntervalsOf(cell);
  if (by_low.empty()) by_low.push_back({summary.min, summary.max, summary.count});
  std::vector<Span> by_high = by_low;
  const auto ends_lower = [](const Span& a, const Span& b) { return a.high < b.high; };
  if (!std::is_sorted(by_high.begin(), by_high.end(), ends_lower))
    std::stable_sort(by_high.begin(), by_high.end(), ends_lower);
  const auto count = static_cast<double>(summary.count);
  std::vector<QuantileEstimate> estimates;
  for (const double quantile : quantiles) {
    // Without the last factor, 0.07 x 100 would be a little more than 7.
    const double rank = std::ceil(quantile * count * (1 - 1e-15));
    if (rank <= 1 && !summary.min_is_bound) {
      estimates.push_back({summary.min, summary.min, summary.min, 0});
    } else if (rank >= count && !summary.max_is_bound) {
      estimates.push_back({summary.max, summary.max, summary.max, 0});
    } else {
      estimates.push_back(Between(AtRank(by_low, rank).low, AtRank(by_high, rank).high));
      if (!cell.has_spans()) {
        if (!cell.has_relative()) PreferShiftedMiddle(cell, rank, &estimates.back());
      } else if (estimates.back().error > kNarrowErrorMax) {
        EstimateBySum(summary, by_low, rank, &estimates.back());
      }
    }
  }
  return estimates;
}

}  // namespace rasputin::api
