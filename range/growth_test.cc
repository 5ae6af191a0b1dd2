// Shows in a model that splits and merges leave few ranges, and come to rest.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>

#include "range/testing/growth_model.h"

namespace rasputin::range {
namespace {

class RangeGrowth : public testing::Test {
 protected:
  static constexpr uint64_t kGib = uint64_t{1} << 30;

  void TearDown() override {
    std::printf("%lu ranges after %lu splits, %lu merges and %lu rounds; %lu GiB were copied\n",
                model.ranges(), model.splits, model.merges, model.rounds,
                model.copied_bytes / kGib);
  }

  GrowthModel model{1};
};

TEST_F(RangeGrowth, RandomKeysFillFewRanges) {
  model.Fill(16 * kGib, /*ascending=*/false);
  EXPECT_LE(model.ranges(), 16u);
  model.Fill(256 * kGib, /*ascending=*/false);
  EXPECT_TRUE(model.Settle());
  EXPECT_LE(model.ranges(), 64u);
  EXPECT_EQ(model.merges, 0u);
}

TEST_F(RangeGrowth, AnOlderClusterKeepsTheFixedThreshold) {
  model.grows = false;
  model.Fill(16 * kGib, /*ascending=*/false);
  EXPECT_TRUE(model.Settle());
  EXPECT_GE(model.ranges(), 64u);
  EXPECT_EQ(model.merges, 0u);
}

// Each split leaves half a threshold behind, and the early, small halves merge later.
TEST_F(RangeGrowth, AscendingKeysFillFewRanges) {
  model.Fill(256 * kGib, /*ascending=*/true);
  EXPECT_TRUE(model.Settle());
  EXPECT_LE(model.ranges(), 80u);
  EXPECT_LE(model.merges, 20u);
}

TEST_F(RangeGrowth, SmallCollectionsKeepNoLargeOneWhole) {
  model.other_ranges = 1000;
  model.Fill(4 * kGib, /*ascending=*/false);
  EXPECT_TRUE(model.Settle());
  EXPECT_GE(model.ranges(), 4u);
}

TEST_F(RangeGrowth, StoresThatComeAndGoCauseFewSplitsOnce) {
  model.Fill(64 * kGib, /*ascending=*/false);
  const uint64_t before = model.ranges();
  model.AddStore();
  EXPECT_TRUE(model.Settle());
  EXPECT_LT(model.ranges(), before * 2);
  const uint64_t changes = model.splits + model.merges;
  for (const uint64_t stores : {3, 4, 3}) {
    model.stores = stores;
    EXPECT_TRUE(model.Settle());
  }
  EXPECT_EQ(model.splits + model.merges, changes);
}

TEST_F(RangeGrowth, NoisyProcessorsAndSizesCauseNoCycle) {
  model.requests_per_second = 50'000;
  model.saturation_max = 1;
  model.size_error = 0.1;
  model.Fill(16 * kGib, /*ascending=*/false);
  for (int round = 0; round < 500; ++round) model.Round();
  uint64_t changes = 0;
  for (int round = 0; round < 500; ++round) changes += model.Round();
  EXPECT_LE(changes, 1u);
  EXPECT_LE(model.ranges(), 24u);
}

TEST_F(RangeGrowth, AnUpgradedClusterMergesThoughItIsStrained) {
  model.requests_per_second = 20'000;
  model.saturation_min = model.saturation_max = 1;
  model.Cut(180 * kGib, 1000);
  EXPECT_TRUE(model.Settle());
  EXPECT_LE(model.ranges(), 80u);
  EXPECT_EQ(model.splits, 0u);
}

// The last merges lower the threshold below the size of the first ones.
TEST_F(RangeGrowth, ManyRangesWithLittleDataComeToRest) {
  model.Cut(2 * kGib, 300);
  EXPECT_TRUE(model.Settle());
  EXPECT_LE(model.ranges(), 8u);
  EXPECT_LE(model.splits, 4u);
}

TEST_F(RangeGrowth, RangesOnDifferentStoresAreCopiedOnlyUnderWrites) {
  model.stores = 6;
  model.requests_per_second = 20'000;
  model.writes = false;
  model.Cut(90 * kGib, 500);
  EXPECT_TRUE(model.Settle());
  EXPECT_EQ(model.copied_bytes, 0u);
  model.writes = true;
  EXPECT_TRUE(model.Settle());
  EXPECT_LE(model.ranges(), 100u);
  EXPECT_LE(model.copied_bytes, 2 * 90 * kGib);
}

TEST(RangeGrowthRun, FindsNothing) {
  for (uint64_t seed = 1; seed <= 5; ++seed) EXPECT_EQ(RunGrowth(seed), "") << seed;
}

}  // namespace
}  // namespace rasputin::range
