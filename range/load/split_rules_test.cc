// Tables of thresholds.

#include "range/load/split_rules.h"

#include <gtest/gtest.h>

namespace rasputin::range {
namespace {

constexpr uint64_t kMiB = 1 << 20;

TEST(SplitRules, WhatACollectionSetsComesBeforeTheFlags) {
  SplitRules rules;
  rules.requests_per_second = 7;
  rules.read_bytes_per_second = 30 * kMiB;
  type::v1::SplitThresholds collection;
  collection.set_size_bytes(5);
  collection.set_cpu_millicores(6);
  const type::v1::SplitThresholds in_force = ThresholdsInForce(rules, collection);
  EXPECT_EQ(in_force.size_bytes(), 5u);
  EXPECT_EQ(in_force.cpu_millicores(), 6u);
  EXPECT_EQ(in_force.requests_per_second(), 7u);
  EXPECT_EQ(in_force.read_bytes_per_second(), 30 * kMiB);
  EXPECT_EQ(in_force.written_bytes_per_second(), 0u);
}

TEST(SizeCap, IsTwiceTheThresholdOrWhatWasFound) {
  SizeCap found_small;
  found_small.Follow(10 * kMiB, 64 * kMiB);
  found_small.Follow(100 * kMiB, 64 * kMiB);
  EXPECT_EQ(found_small.bytes(), 128 * kMiB);
  EXPECT_FALSE(found_small.is_of_size());
  SizeCap found_large;
  found_large.Follow(200 * kMiB, 64 * kMiB);
  found_large.Follow(300 * kMiB, 64 * kMiB);
  EXPECT_EQ(found_large.bytes(), 400 * kMiB);
  EXPECT_TRUE(found_large.is_of_size());
}

TEST(SizeCap, ALoweredThresholdLeavesRoom) {
  SizeCap cap;
  cap.Follow(200 * kMiB, 256 * kMiB);
  EXPECT_EQ(cap.bytes(), 512 * kMiB);
  cap.Follow(210 * kMiB, 16 * kMiB);
  EXPECT_EQ(cap.bytes(), 420 * kMiB);
  cap.Follow(400 * kMiB, 16 * kMiB);
  EXPECT_EQ(cap.bytes(), 420 * kMiB);
  cap.Follow(400 * kMiB, 512 * kMiB);
  EXPECT_EQ(cap.bytes(), 1024 * kMiB) << "raised again";
}

SplitRules Early() {
  SplitRules rules;
  rules.small_size_bytes = 16 * kMiB;
  return rules;
}

TEST(SplitRules, SmallDatabasesSplitEarlierOnlyOnRequest) {
  EXPECT_EQ(SizeForRanges(SplitRules(), 256 * kMiB, 1), 256 * kMiB);
  const struct {
    uint64_t size_mib, ranges, expected_mib;
  } cases[] = {
      {256, 0, 16},   {256, 1, 16},      {256, 2, 32}, {256, 15, 240}, {256, 16, 256},
      {256, 17, 256}, {256, 20000, 256}, {64, 1, 16},  {64, 4, 64},    {64, 5, 64},
      {16, 1, 16},    {8, 1, 8},         {1, 1000, 1},
  };
  for (const auto& c : cases) {
    EXPECT_EQ(SizeForRanges(Early(), c.size_mib * kMiB, c.ranges), c.expected_mib * kMiB)
        << c.size_mib << " MiB, " << c.ranges << " ranges";
  }
}

RangeReview ReviewOf(SplitRules rules, CollectionSpread spread, uint64_t own_bytes = 0,
                     type::v1::CollectionType type = {}) {
  rules.size_max_bytes = 8192 * kMiB;
  type::v1::SplitThresholds collection;
  collection.set_size_bytes(own_bytes);
  RangeReview review;
  review.descriptor.set_collection_type(type);
  SetThresholds(rules, collection, spread, /*store_ranges=*/2, &review);
  return review;
}

//
TEST(SplitRules, TheSizeGrowsWithTheRangesPerStore) {
  const struct {
    CollectionSpread spread;
    uint64_t mib, merged_mib;
  } cases[] = {
      {{1, 3, 3}, 256, 256},  {{2, 3, 3}, 512, 256},    {{10, 3, 12}, 640, 576},
      {{3, 1, 12}, 256, 256}, {{32, 3, 3}, 8192, 7936}, {{1000, 3, 3}, 8192, 8192},
  };
  for (const auto& c : cases) {
    const RangeReview review = ReviewOf({}, c.spread);
    EXPECT_EQ(review.thresholds.size_bytes(), c.mib * kMiB) << c.spread.ranges;
    EXPECT_EQ(review.merged_threshold_bytes, c.merged_mib * kMiB) << c.spread.ranges;
    EXPECT_EQ(review.base_threshold_bytes, 256 * kMiB);
  }
  EXPECT_EQ(GrownSize({}, {20, 3, 3}), 256 * kMiB) << "a maximum of 0 lowers nothing";
}

TEST(SplitRules, OwnThresholdsAndThoseOfOtherTypesStayFixed) {
  constexpr auto kLog = type::v1::COLLECTION_TYPE_LOG;
  EXPECT_EQ(ReviewOf({}, {20, 3, 3}, kMiB).thresholds.size_bytes(), kMiB);
  EXPECT_EQ(ReviewOf({}, {20, 3, 3}, kMiB, kLog).thresholds.size_bytes(), kMiB);
  EXPECT_EQ(ReviewOf({}, {20, 3, 3}, 0, kLog).thresholds.size_bytes(), 1024 * kMiB);
}

TEST(SplitRules, ANewStoreTakesNoLargeDatabaseForASmallOne) {
  EXPECT_EQ(ReviewOf(Early(), {2, 3, 3}).thresholds.size_bytes(), 32 * kMiB);
  EXPECT_EQ(ReviewOf(Early(), {40, 3, 4}).thresholds.size_bytes(), 7680 * kMiB);
}

}  // namespace
}  // namespace rasputin::range
