// Tests which series of latencies move the meters.

#include "range/health/meters.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace rasputin::range {
namespace {

using consensus::Instant;
using std::chrono::milliseconds;

// Feeds ten samples a second for 20 s, and returns the highest jitter in milliseconds.
template <typename Latency>
int64_t WorstJitterMs(const Latency& latency_ms) {
  JitterMeter meter;
  consensus::Duration worst{};
  for (int i = 0; i < 200; ++i) {
    const Instant now(milliseconds(100) * i);
    meter.Add(now, milliseconds(latency_ms(i)));
    worst = std::max(worst, meter.Jitter(now));
  }
  return worst / milliseconds(1);
}

TEST(JitterMeter, CountsOnlyDelaysThatRecur) {
  EXPECT_EQ(WorstJitterMs([](int i) { return i % 10 == 5 ? 202 : 1; }), 200);
  EXPECT_EQ(WorstJitterMs([](int i) { return i == 50 ? 3000 : 1; }), 0) << "one stall";
  EXPECT_EQ(WorstJitterMs([](int i) { return 150 + i % 7 * 10; }), 0) << "far away";
  EXPECT_EQ(WorstJitterMs([](int i) { return i < 55 ? 1 : 150; }), 0) << "a new route";
}

TEST(LatencyMeter, FollowsALastingChangeButNoShortOne) {
  LatencyMeter meter;
  Instant now;
  for (int i = 0; i < 7; ++i) meter.Add(now += milliseconds(500), milliseconds(1));
  for (int i = 0; i < 3; ++i) meter.Add(now += milliseconds(500), milliseconds(400));
  EXPECT_EQ(meter.Typical(), milliseconds(1));
  meter.Add(now += milliseconds(500), milliseconds(400));
  EXPECT_EQ(meter.Typical(), milliseconds(400));
}

TEST(TotalsMeter, GivesTheMeanOfRecentReadsUntilTheyPause) {
  using std::chrono::seconds;
  TotalsMeter meter;
  const consensus::Instant start;
  for (uint64_t i = 1; i < 5; ++i) meter.Update(start + seconds(i), 10 * i, seconds(i));
  EXPECT_EQ(meter.Update(start + seconds(20), 40, seconds(4)), std::chrono::milliseconds(100));
  EXPECT_EQ(meter.Update(start + seconds(40), 40, seconds(4)), seconds(0));
}

}  // namespace
}  // namespace rasputin::range
