// Tests the cells of time series: their bounds, their sums and their bytes.

#include "api/timeseries/histogram.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/series.h"
#include "api/timeseries/value_counter.h"
#include "gtest/gtest.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {
namespace {

using Values = std::vector<double>;
using Message = timeseries::v1::Histogram;

constexpr double kInfinity = std::numeric_limits<double>::infinity();
const Values kDefaultBounds = {0,   5,   10,   25,   50,   75,   100,  250,
                               500, 750, 1000, 2500, 5000, 7500, 10000};

Histogram Of(const Values& values, CellFormat format = CellFormat::kRelative) {
  Histogram histogram(format);
  for (const double value : values) histogram.Add(value, 13'000);
  return histogram;
}

Histogram From(const Distribution& distribution, CellFormat format = CellFormat::kRelative) {
  Histogram histogram(format);
  EXPECT_TRUE(histogram.Add(distribution, 13'000));
  return histogram;
}

// The samples are 15 seconds apart.
Histogram Scraped(const Values& values) {
  Histogram histogram;
  for (size_t i = 0; i < values.size(); ++i)
    histogram.AddSample({15'000 * i, BitsOfDouble(values[i])});
  return histogram;
}

Distribution Described(const Values& values) {
  Distribution sent;
  sent.sum = 0;
  for (const double value : values) *sent.sum += value;
  sent.min = *std::min_element(values.begin(), values.end());
  sent.max = *std::max_element(values.begin(), values.end());
  return sent;
}

Distribution Explicit(const Values& values, const Values& bounds) {
  Distribution sent = Described(values);
  for (size_t i = 0; i <= bounds.size(); ++i)
    sent.spans.push_back(
        {i == 0 ? -kInfinity : bounds[i - 1], i == bounds.size() ? kInfinity : bounds[i]});
  for (const double value : values)
    ++sent.spans[std::lower_bound(bounds.begin(), bounds.end(), value) - bounds.begin()].count;
  return sent;
}

Distribution Exponential(Values values, int32_t scale, double zero_threshold = 0) {
  Distribution sent = Described(values);
  sent.exponential.scale = scale;
  sent.exponential.zero_threshold = zero_threshold;
  std::sort(values.begin(), values.end(),
            [](double a, double b) { return std::fabs(a) < std::fabs(b); });
  for (const double value : values) {
    if (std::fabs(value) <= zero_threshold) {
      ++sent.exponential.zero_count;
      continue;
    }
    auto& side = value < 0 ? sent.exponential.negative : sent.exponential.positive;
    const auto index =
        static_cast<int32_t>(std::ceil(std::ldexp(std::log2(std::fabs(value)), scale)) - 1);
    if (side.empty() || side.back().index != index) side.push_back({index, 0});
    ++side.back().count;
  }
  return sent;
}

// This cell has every part.
Histogram Everything() {
  Histogram cell = Of({-5, 0, 100, 100, 1e9});
  cell.Describe(MetricKind::kHistogram, "ms");
  EXPECT_TRUE(cell.AddEncoded(Of({0.5, 7}, CellFormat::kShifted).Encode()));
  EXPECT_TRUE(cell.Add(Explicit({0.1, 3}, {0.25, 1.0 / 3}), 1));
  EXPECT_TRUE(cell.Add(Exponential({-2, 0, 9}, 3), 1));
  EXPECT_TRUE(cell.AddLastPoint({7, 8, "state"}));
  EXPECT_TRUE(cell.AddEncoded(Scraped({1.5, DoubleOfBits(kStaleSampleBits)}).Encode()));
  EXPECT_TRUE(cell.Join(2));
  return cell;
}

void ExpectTrueBounds(const Histogram& sum, Values values) {
  std::sort(values.begin(), values.end());
  ASSERT_EQ(sum.summary().count, values.size());
  ASSERT_LE(sum.summary().min, values.front());
  ASSERT_GE(sum.summary().max, values.back());
  Values quantiles;
  for (size_t rank = 1; rank <= values.size(); ++rank)
    quantiles.push_back(static_cast<double>(rank) / static_cast<double>(values.size()));
  const std::vector<QuantileEstimate> estimates = sum.Estimate(quantiles);
  for (size_t i = 0; i < values.size(); ++i) {
    const QuantileEstimate& found = estimates[i];
    ASSERT_LE(found.low, values[i]);
    ASSERT_GE(found.high, values[i]);
    ASSERT_TRUE(found.error <= 1 || sum.has_spans());
    if (std::isinf(found.error)) continue;
    ASSERT_LE(std::fabs(found.value - values[i]), found.error * std::fabs(values[i]) * (1 + 1e-14));
  }
}

Values Draw(std::mt19937_64* random) {
  std::uniform_real_distribution<double> unit;
  const double decades[] = {0.01, 1, 6, 45, 330};
  const double spread = decades[(*random)() % 5];
  const double top = (*random)() % 2 == 0 ? 19 : 4 - 8 * unit(*random);
  const double negative = static_cast<double>((*random)() % 3) / 2;
  Values values(1 + (*random)() % 30);
  for (double& value : values) {
    value = (*random)() % 12 == 0 ? 0 : std::pow(10, top - spread * unit(*random));
    if ((*random)() % 8 == 0) value = std::round(value);
    if (unit(*random) < negative) value = -value;
  }
  return values;
}

Histogram DrawCell(const Values& values, uint64_t form, std::mt19937_64* random) {
  if (form == 0) return Of(values);
  if (form == 1) return Of(values, CellFormat::kShifted);
  if (form == 2) return Scraped(values);
  Values bounds = (*random)() % 2 == 0 ? kDefaultBounds : Draw(random);
  std::sort(bounds.begin(), bounds.end());
  Distribution sent = form == 3 ? Explicit(values, bounds)
                                : Exponential(values, static_cast<int32_t>((*random)() % 31) - 10,
                                              (*random)() % 3 == 0 ? 1e-3 : 0);
  if ((*random)() % 4 == 0) sent.sum.reset();
  if ((*random)() % 3 == 0) sent.min.reset();
  if ((*random)() % 3 == 0) {
    sent.max.reset();
  } else if ((*random)() % 2 == 0) {
    sent.max = std::min(kValueMax, 3 * std::fabs(*sent.max));
    sent.max_is_bound = true;
  }
  return From(sent);
}

TEST(Histogram, BucketsFollowTheirFormulasUpToTheLargestValue) {
  for (int number = 1; number <= 4436; ++number) {
    const double bound = std::exp((number - 0.5) / 100);
    ASSERT_EQ(ShiftedNumberOf((bound - 1) * (1 + 1e-9)), number);
    ASSERT_EQ(ShiftedNumberOf((1 - bound) * (1 - 1e-9)), 1 - number);
    ASSERT_EQ(RelativeNumberOf(bound * (1 + 1e-9)), 4437 + number);
    ASSERT_EQ(RelativeNumberOf((1 + 1e-9) / bound), 4438 - number);
  }
  EXPECT_EQ(ShiftedNumberOf(kValueMax), kShiftedNumberMax);
  EXPECT_EQ(ShiftedNumberOf(-0.0), 0);
  EXPECT_EQ(RelativeNumberOf(kValueMax), kRelativeNumberMax);
  EXPECT_EQ(RelativeNumberOf(5e-324), 0);
}

TEST(Histogram, TheStatedErrorIsATrueBoundForAnyMixOfCells) {
  for (uint64_t seed = 0; seed < 1500 && !HasFatalFailure(); ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    Histogram sum;
    Values all;
    for (uint64_t cells = 1 + random() % 4; cells > 0; --cells) {
      const Values values = Draw(&random);
      Histogram cell = DrawCell(values, seed % 2 == 0 ? seed / 2 % 5 : random() % 5, &random);
      const uint32_t widths[] = {1, 1, 1, 3, 6, 48};
      ASSERT_TRUE(cell.Join(widths[random() % 6]));
      if (random() % 2 == 0) cell.Thin(4);
      ExpectTrueBounds(cell, values);
      ASSERT_TRUE(sum.AddValues(cell.Encode()));
      all.insert(all.end(), values.begin(), values.end());
    }
    Message message;
    sum.ToExactMessage(&message);
    Histogram copy;
    ASSERT_TRUE(copy.Assign(message).ok());
    ASSERT_EQ(copy.Encode(), sum.Encode());
    ExpectTrueBounds(copy, all);
    ASSERT_TRUE(Histogram(CellFormat::kShifted).Assign(message).ok());
  }
}

TEST(Histogram, TheErrorIsTheSameInAnyUnit) {
  for (const double unit : {1e-18, 1e-9, 1e-5, 1.0, -1e-3, 1e15}) {
    Values values;
    for (int i = 1; i <= 1000; ++i) values.push_back(i * unit);
    for (const uint32_t joined : {1, 4}) {
      Histogram histogram = Of(values);
      ASSERT_TRUE(histogram.Join(joined));
      timeseries::v1::Point point;
      histogram.ToPoint({0.01, 0.5, 0.9}, /*with_buckets=*/false, &point);
      EXPECT_EQ(point.error(), std::expm1(0.005 * joined)) << unit;
      ExpectTrueBounds(histogram, values);
    }
  }
}

TEST(Histogram, ShiftedCellsKeepTheirEstimatesAndStateTheirWiderError) {
  Values values;
  for (int i = 1; i <= 1000; ++i) values.push_back(i);
  EXPECT_EQ(Of(values, CellFormat::kShifted).Quantile(0.5), std::expm1(6.22));
  const QuantileEstimate seconds =
      Of({0.00022, 0.00198, 0.00489, 0.02}, CellFormat::kShifted).Estimate({0.5})[0];
  EXPECT_EQ(seconds.value, 0.00022);
  EXPECT_NEAR(seconds.error, 0.956, 0.001);
}

TEST(Histogram, ExplicitBucketsKeepTheirBoundsAndStateTheirWidth) {
  Histogram sum;
  for (int i = 0; i < 2; ++i)
    ASSERT_TRUE(sum.AddEncoded(From(Explicit({1, 260, 270, 900}, kDefaultBounds)).Encode()));
  ASSERT_EQ(sum.spans().size(), 16U);
  for (size_t i = 0; i < 15; ++i) EXPECT_EQ(sum.spans()[i].high, kDefaultBounds[i]);
  const QuantileEstimate median = sum.Estimate({0.5})[0];
  EXPECT_EQ(Values({median.low, median.high}), Values({250, 500}));
  EXPECT_NEAR(median.error, 1.0 / 3, 1e-9);
}

// Nearly all these seconds lie in the bucket from 0 to 5.
TEST(Histogram, TheSumGivesAUsefulEstimateWithinAWideBucket) {
  std::mt19937_64 random(1);
  std::lognormal_distribution<double> seconds(std::log(0.0019), 0.7);
  std::vector<Values> cases(3);
  for (int i = 0; i < 10'000; ++i) {
    cases[0].push_back(seconds(random));
    cases[1].push_back(0.0001 + i * 0.000'001);
    cases[2].push_back(0.01 - seconds(random) / 10);
  }
  for (const double more : {0.0, 6.0}) {
    cases.push_back(cases[0]);
    cases.back().push_back(more);
  }
  for (Values& values : cases) {
    Distribution sent = Explicit(values, kDefaultBounds);
    std::sort(values.begin(), values.end());
    for (const bool has_extremes : {true, false}) {
      if (!has_extremes) sent.min = sent.max = std::nullopt;
      const Histogram cell = From(sent);
      ExpectTrueBounds(cell, values);
      for (const double quantile : {0.5, 0.9}) {
        const double truth = values[static_cast<size_t>(quantile * 10'000)];
        const double factor = cell.Quantile(quantile) / truth;
        EXPECT_LT(std::max(factor, 1 / factor), has_extremes ? 1.3 : 2.5) << truth;
      }
    }
  }
}

TEST(Histogram, AQuantileOfASummaryHasNoKnownError) {
  Distribution sent;
  sent.sum = 10;
  sent.spans = {{-kInfinity, kInfinity, 5}};
  const QuantileEstimate median = From(sent).Estimate({0.5})[0];
  EXPECT_NEAR(median.value, 2 * std::log(2), 0.001);
  EXPECT_EQ(median.error, kInfinity);
}

TEST(Histogram, TheSumBoundsAValueBeyondTheLastBound) {
  Distribution sent = Explicit({7, 8, 20'000}, kDefaultBounds);
  sent.min = sent.max = std::nullopt;
  const Histogram::Summary summary = From(sent).summary();
  EXPECT_EQ(summary.min, 5);
  EXPECT_NEAR(summary.max, 20'005, 0.001);
  EXPECT_EQ(summary.last, 20'015.0 / 3);
  EXPECT_EQ(From(sent, CellFormat::kShifted).summary().max, 10'000);
  sent = Explicit({1, 2}, {5});
  sent.min = std::nullopt;
  EXPECT_EQ(From(sent).summary().min, -kValueMax);
}

// Other products have lost counts or accuracy in each of these cases.
TEST(Histogram, ExponentialBucketsAddUpAcrossScalesSignsOfIndexesAndEmptyPoints) {
  Histogram sum = From(Exponential({0.01, 0.3}, 20));
  ASSERT_TRUE(sum.AddEncoded(From(Exponential({0, 0}, 0)).Encode()));
  EXPECT_EQ(sum.exponential().scale, 8);
  ASSERT_TRUE(sum.AddEncoded(From(Exponential({0.05, 40, 900}, 2, 0.1)).Encode()));
  EXPECT_EQ(sum.exponential().scale, 2);
  ExpectTrueBounds(sum, {0.01, 0.3, 0, 0, 0.05, 40, 900});
}

TEST(Histogram, RefusesImpossibleDistributionsAndStaysAsItWas) {
  std::vector<Distribution> wrong(4, Explicit({1, 7}, {5}));
  wrong[0].min = 9;
  wrong[1].sum = std::nan("");
  wrong[2].spans[0].high = std::nan("");
  wrong[3].spans[1] = {1e30, kInfinity, 1};
  wrong.resize(8, Exponential({1, 7}, 0));
  wrong[4].exponential.scale = 21;
  wrong[5].exponential.positive[1].index = 65;
  wrong[6].exponential.positive[0].index = 3;
  wrong[7].exponential.zero_threshold = -1;
  for (const Distribution& sent : wrong) {
    Histogram histogram = Of({3});
    EXPECT_FALSE(histogram.Add(sent, 1));
    EXPECT_EQ(histogram.Encode(), Of({3}).Encode());
  }
}

TEST(Histogram, KeepsTheNewestLastPointOfEachStreamInAnyOrder) {
  Histogram one;
  Histogram other;
  ASSERT_TRUE(one.AddLastPoint({2, 20, "new"}) && one.AddLastPoint({1, 10, "old"}));
  ASSERT_TRUE(other.AddLastPoint({1, 11, "new"}) && other.AddLastPoint({2, 19, "old"}));
  const std::string bytes = one.Encode();
  ASSERT_TRUE(one.AddEncoded(other.Encode()) && other.AddEncoded(bytes));
  EXPECT_EQ(one.Encode(), other.Encode());
  ASSERT_EQ(one.last_points().size(), 2U);
  EXPECT_EQ(one.last_points()[0].state + one.last_points()[1].state, "newnew");
  Message message;
  one.ToExactMessage(&message);
  EXPECT_EQ(message.count(), 0U);
  ASSERT_TRUE(other.Assign(message).ok());
  EXPECT_EQ(other.Encode(), one.Encode());
  other.KeepOnlyValues();
  EXPECT_TRUE(other.empty());
}

TEST(Histogram, ASampleCountsOnceInItsSeriesAndKeepsItsBits) {
  const Values values = {1.5, -0.0, 0.1 + 0.2, 1e300, kInfinity, -kInfinity, std::nan("")};
  Histogram cell = Scraped(values);
  ASSERT_TRUE(cell.AddSample({999'000, kStaleSampleBits}));
  EXPECT_FALSE(cell.AddSample({0, BitsOfDouble(2)}));
  Histogram series;
  Histogram group;
  for (int i = 0; i < 2; ++i)
    ASSERT_TRUE(series.AddEncoded(cell.Encode()) && group.AddValues(cell.Encode()));
  EXPECT_EQ(series.summary().count, 3U);
  EXPECT_EQ(Histogram::Inspect(series.Encode())->count, 3U);
  EXPECT_EQ(group.summary().count, 6U);
  ASSERT_EQ(series.samples().size(), 8U);
  for (size_t i = 0; i < values.size(); ++i)
    EXPECT_EQ(series.samples()[i].bits, BitsOfDouble(values[i]));
  EXPECT_EQ(series.samples().back().bits, kStaleSampleBits);
}

// Other products have lost resets, and failed on NaN, when they downsampled.
TEST(Histogram, AThinnedHourKeepsItsValuesItsIncreaseAndTwoSamplesInFiveMinutes) {
  Values values;
  for (int i = 0; i < 240; ++i) values.push_back(i % 37);
  values[100] = DoubleOfBits(kStaleSampleBits);
  values[200] = std::nan("");
  const auto increase = [](const Histogram& cell) {
    double total = 0;
    double before = 0;
    for (const Sample& sample : cell.samples()) {
      const double value = DoubleOfBits(sample.bits);
      if (std::isnan(value)) continue;
      total += value < before ? value : value - before;
      before = value;
    }
    return total;
  };
  const Histogram full = Scraped(values);
  Histogram thin = full;
  thin.Thin();
  EXPECT_LE(thin.samples().size(), 2 * kSamplesThinned);
  EXPECT_EQ(thin.summary().count, 238U);
  EXPECT_EQ(thin.summary().sum, full.summary().sum);
  EXPECT_EQ(thin.summary().last, full.summary().last);
  EXPECT_EQ(increase(thin), increase(full));
  int stale = 0;
  for (size_t i = 2; i < thin.samples().size(); ++i) {
    EXPECT_LT(thin.samples()[i].time_ms - thin.samples()[i - 2].time_ms, 300'000U);
    stale += thin.samples()[i].bits == kStaleSampleBits ? 1 : 0;
  }
  EXPECT_EQ(stale, 1);
}

TEST(Histogram, TheLargestCellKeepsItsLimitsAndLeavesRoomInARecord) {
  constexpr uint64_t kMany = uint64_t{1} << 63;
  Histogram cell;
  Histogram shifted(CellFormat::kShifted);
  Distribution sent;
  for (int number = -4436; number <= 4436; ++number) {
    const double value = std::exp(number / 100.0);
    for (const double sign : {-1, 1}) cell.Add(sign * value, 1, kMany);
    shifted.Add(std::copysign(std::expm1(std::abs(number) / 100.0), number), 1, kMany);
    sent.spans.push_back({value, value * 1.001, kMany});
    sent.exponential.positive.push_back({number, kMany});
  }
  ASSERT_TRUE(cell.AddEncoded(shifted.Encode()) && cell.Add(sent, 1));
  for (uint64_t i = 1; i <= 2 * kSamplesMax; ++i) cell.AddSample({i << 40, ~i});
  for (uint64_t i = 1; i <= 300; ++i)
    ASSERT_TRUE(cell.AddLastPoint({i, i, std::string(1000, 'x')}));
  EXPECT_FALSE(cell.AddLastPoint({1, 1, std::string(kLastPointStateBytesMax + 1, 'x')}));
  EXPECT_LE(cell.spans().size(), kSpansMax);
  EXPECT_LE(cell.exponential().positive.size(), kExponentialBucketsMax);
  EXPECT_LE(cell.samples().size(), kSamplesMax);
  EXPECT_EQ(cell.last_points().front().stream, 45U);
  Message message;
  cell.ToExactMessage(&message);
  EXPECT_LT(message.ByteSizeLong(), kRecordBytesMax * 2 / 5);
  EXPECT_TRUE(Histogram().Assign(message).ok());
}

TEST(Histogram, CountsAndSumsSaturate) {
  for (const CellFormat format : {CellFormat::kShifted, CellFormat::kRelative}) {
    Histogram histogram = Of({kValueMax}, format);
    for (int i = 0; i < 1100; ++i) ASSERT_TRUE(histogram.AddEncoded(histogram.Encode()));
    Message message;
    histogram.ToExactMessage(&message);
    EXPECT_EQ(message.count(), ~uint64_t{0});
    EXPECT_EQ(message.sum(), 0x1p128);
    EXPECT_TRUE(Histogram().Assign(message).ok());
  }
}

TEST(Histogram, WhateverPassesInspectionCanBeAddedReadAndEncodedAgain) {
  for (const std::string& good : {Everything().Encode(), Of({0.25}).Encode(), Scraped({1}).Encode(),
                                  Of({-5, 0, 100, 100, 1e9}, CellFormat::kShifted).Encode()}) {
    for (size_t bit = 0; bit < 8 * good.size(); ++bit) {
      std::string flipped = good;
      flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ 1 << bit % 8);
      for (const std::string& bytes : {flipped, good.substr(0, bit / 8)}) {
        Histogram sum;
        const bool added = sum.AddEncoded(bytes);
        ASSERT_EQ(added, Histogram::Inspect(bytes).has_value());
        if (!added) continue;
        ASSERT_TRUE(Histogram::Inspect(sum.Encode()).has_value());
        timeseries::v1::Point point;
        sum.ToPoint({0.5}, /*with_buckets=*/true, &point);
        ASSERT_TRUE(std::isfinite(point.quantiles(0)));
      }
    }
  }
}

TEST(Histogram, TakesExactOnlyIfItAddsUpAndAgreesWithTheOtherFields) {
  ValueCounter counter;
  for (const double value : {0.001, 0.002, 0.003}) counter.Add(value, 13'000);
  Message message;
  counter.MoveTo(&message);
  Histogram read;
  ASSERT_TRUE(read.Assign(message).ok());
  EXPECT_NEAR(read.Quantile(0.5), 0.002, 0.00001);

  read.ToExactMessage(&message);
  Message edited = message;
  edited.set_sum(0.005);
  ASSERT_TRUE(read.Assign(edited).ok());
  EXPECT_EQ(read.summary().sum, 0.005);
  ++message.mutable_exact()->at(message.exact().size() - 2);
  EXPECT_FALSE(read.Assign(message).ok());
}

TEST(Histogram, HasTheBytesOfTheReadme) {
  const auto hex = [](const Histogram& cell) { return absl::BytesToHexString(cell.Encode()); };
  EXPECT_EQ(hex(Of({100, 100, 100, 250}, CellFormat::kShifted)),
            "40813000000000004059000000000000406f400000000000406f400000000000"
            "0104c865a2265b00035b01");
  EXPECT_EQ(hex(Of({100, 100, 100, 250})), "60060400b022a006d00fd00fc8650007a2265b00035b0100");
  EXPECT_EQ(hex(Of({0.25})), "6001d10fc865");
  EXPECT_EQ(hex(Scraped({1, 2})), "6080050008987510");
  // The lines have the front, the relative and shifted buckets, those of senders, and the rest.
  EXPECT_EQ(hex(Everything()),
            "7bfe02026d730c00c1e789aaeae8012480a0d9e61d38c865"
            "01099113a5060002a5060105fb1100000107e8225400015401"
            "11030bd10f01033fd5555555555555000701090d0001013201010e01"
            "16000000000000000700000000000000080573746174650e00e15d9875037ff0000000000002");
}

}  // namespace
}  // namespace rasputin::api
