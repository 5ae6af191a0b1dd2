// Tests copy_pace.h in virtual time.

#include "range/snapshot/copy_pace.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

namespace rasputin::range {
namespace {

class CopyPaceTest : public testing::Test {
 protected:
  struct Interval {
    int used_percent = 100;
    int turn_us = 500;
    int sync_us = 2000;
    bool throttled = false;
  };

  // Returns the rate after these intervals, in MiB a second.
  uint64_t After(int count, const Interval& interval) {
    for (; count > 0; --count) {
      pace.OnCopied(pace.bytes_per_second() / 20 * interval.used_percent / 100);
      pace.OnTurn(std::chrono::microseconds(interval.turn_us));
      pace.OnUnsynced(now);
      pace.OnSynced(now + std::chrono::microseconds(interval.sync_us));
      now += CopyPace::kInterval;
      pace.Review(now, interval.throttled);
    }
    return pace.bytes_per_second() >> 20;
  }

  consensus::Instant now{std::chrono::seconds(100)};
  CopyPace pace{32 << 20, 256 << 20, now};
};

TEST_F(CopyPaceTest, ReachesItsCeilingWithinAThirdOfASecond) {
  EXPECT_EQ(After(1, {}), 48u);
  EXPECT_EQ(After(5, {}), 256u);
  EXPECT_EQ(After(5, {}), 256u);
}

TEST_F(CopyPaceTest, DoesNotGrowWhileSomethingElseLimitsTheCopy) {
  EXPECT_EQ(After(20, {40}), 32u);
}

TEST_F(CopyPaceTest, HalvesForSlowTurnsSlowSyncsAndAThrottleDownToItsStart) {
  After(6, {});
  EXPECT_EQ(After(1, {100, 1400, 3900}), 256u);
  EXPECT_EQ(After(1, {100, 1600}), 128u);
  EXPECT_EQ(After(1, {100, 500, 4100}), 64u);
  EXPECT_EQ(After(1, {100, 500, 2000, true}), 32u);
  EXPECT_EQ(After(1, {100, 500, 2000, true}), 32u);
}

TEST_F(CopyPaceTest, HalvesWhileASyncHangs) {
  After(6, {});
  pace.OnUnsynced(now);
  pace.OnCopied(1);
  pace.Review(now + CopyPace::kInterval, false);
  EXPECT_EQ(pace.bytes_per_second(), 128u << 20);
}

TEST_F(CopyPaceTest, KeepsItsRateBetweenTransfers) {
  After(6, {});
  EXPECT_EQ(After(100, {0, 9000, 9000}), 256u);
}

TEST_F(CopyPaceTest, GrowsAgainIfTheStoreIsAsSlowAtTheLowestRate) {
  After(6, {});
  EXPECT_EQ(After(4, {100, 500, 20'000}), 32u);
  EXPECT_EQ(After(20, {100, 500, 20'000}), 256u);
}

TEST_F(CopyPaceTest, StartsNoHigherThanItsCeiling) {
  EXPECT_EQ(CopyPace(32 << 20, 1 << 20, now).bytes_per_second(), 1u << 20);
}

}  // namespace
}  // namespace rasputin::range
