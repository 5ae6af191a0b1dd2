// Tests how the allowance of a stream follows its link.

#include "server/net/peer/send_allowance.h"

#include <chrono>
#include <cstddef>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class SendAllowanceTest : public testing::Test {
 protected:
  // Spends the allowance in frames of `frame_bytes`, or in one if that is 0.
  void Round(size_t frame_bytes, int took_ms, int blocked_ms) {
    while (!allowance_.Spend(frame_bytes == 0 ? allowance_.bytes() : frame_bytes)) continue;
    now_ += std::chrono::milliseconds(took_ms);
    allowance_.Renew(now_, std::chrono::milliseconds(blocked_ms));
  }

  SendAllowance allowance_;
  consensus::Instant now_{std::chrono::seconds(100)};
};

TEST_F(SendAllowanceTest, GrowsOnAFastLinkHoweverBusyTheProcessorIs) {
  for (int i = 0; i < 6; ++i) Round(0, /*took_ms=*/500, /*blocked_ms=*/0);
  EXPECT_EQ(allowance_.bytes(), SendAllowance::kBytesMax);
}

TEST_F(SendAllowanceTest, ATrickleDoesNotMakeItGrow) {
  const size_t first = allowance_.bytes();
  for (int i = 0; i < 6; ++i) Round(100, /*took_ms=*/500, /*blocked_ms=*/0);
  EXPECT_EQ(allowance_.bytes(), first);
}

TEST_F(SendAllowanceTest, ShrinksInOneStepToWhatASlowLinkCarries) {
  for (int i = 0; i < 6; ++i) Round(0, 1, 0);
  Round(0, /*took_ms=*/1600, /*blocked_ms=*/1600);
  EXPECT_NEAR(static_cast<double>(allowance_.bytes()), SendAllowance::kBytesMax / 32.0, 8 << 10);
  Round(0, 60'000, 60'000);
  EXPECT_EQ(allowance_.bytes(), SendAllowance::kBytesMin);
}

}  // namespace
}  // namespace rasputin::server
