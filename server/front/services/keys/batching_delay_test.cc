// Writes gather only behind a batch of their own lane, and only up to the limits.

#include "server/front/services/keys/batching_delay.h"

#include <gtest/gtest.h>

#include <chrono>
#include <vector>

namespace rasputin::server {
namespace {

class BatchingDelayTest : public testing::Test {
 protected:
  using Holder = BatchingDelay<int>;
  using Writes = std::vector<int>;
  static constexpr Holder::Lane kBusy = 5;

  BatchingDelayTest() { hold_.OnBatchSent(kBusy); }

  bool Hold(int write, Holder::Lane lane = kBusy, bool may_wait = true) {
    return hold_.Hold(now_, lane, may_wait, &write);
  }
  Writes Release() {
    Writes writes;
    hold_.Release(now_, &writes);
    return writes;
  }

  consensus::Instant now_{std::chrono::seconds(5)};
  Holder hold_;
};

TEST_F(BatchingDelayTest, AWriteThatMeetsNoBatchOfItsLaneNeverWaits) {
  EXPECT_FALSE(Hold(1, 6));
  hold_.OnBatchAnswered(kBusy);
  EXPECT_FALSE(Hold(3));
  EXPECT_EQ(hold_.due(), consensus::Instant::max());
}

TEST_F(BatchingDelayTest, WritesWaitForTheLastBatch) {
  hold_.OnBatchSent(kBusy);
  EXPECT_TRUE(Hold(1));
  hold_.OnBatchAnswered(kBusy);
  EXPECT_EQ(Release(), Writes{});
  hold_.OnBatchAnswered(kBusy);
  EXPECT_TRUE(Hold(2)) << "it does not overtake the first";
  EXPECT_EQ(Release(), (Writes{1, 2}));
  EXPECT_FALSE(Hold(3));
}

TEST_F(BatchingDelayTest, EachLaneWaitsTheLimitFromItsFirstWrite) {
  hold_.OnBatchSent(6);
  EXPECT_TRUE(Hold(1));
  now_ += Holder::kHeldMax / 2;
  EXPECT_TRUE(Hold(2));
  EXPECT_TRUE(Hold(3, 6));
  now_ += Holder::kHeldMax / 2;
  EXPECT_EQ(hold_.due(), now_);
  EXPECT_EQ(Release(), (Writes{1, 2}));
  now_ += Holder::kHeldMax / 2;
  EXPECT_EQ(hold_.due(), now_);
  EXPECT_EQ(Release(), Writes{3});
  EXPECT_EQ(hold_.due(), consensus::Instant::max());
}

TEST_F(BatchingDelayTest, ManyWritesDoNotWait) {
  for (size_t i = 1; i < Holder::kWritesMax; ++i) EXPECT_TRUE(Hold(1));
  EXPECT_EQ(Release(), Writes{});
  EXPECT_TRUE(Hold(1));
  EXPECT_EQ(Release().size(), Holder::kWritesMax);
}

TEST_F(BatchingDelayTest, AWriteThatMayNotWaitTakesTheHeldOnesWithIt) {
  EXPECT_FALSE(Hold(1, kBusy, /*may_wait=*/false));
  EXPECT_TRUE(Hold(2));
  EXPECT_TRUE(Hold(3, kBusy, /*may_wait=*/false));
  EXPECT_EQ(Release(), (Writes{2, 3}));
}

}  // namespace
}  // namespace rasputin::server
