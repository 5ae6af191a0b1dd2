// Tests the retries of refused batches.

#include "range/turn/write_pacer.h"

#include <gtest/gtest.h>

namespace rasputin::range {
namespace {

using consensus::Instant;

constexpr Instant kStart = Instant() + std::chrono::seconds(1);

TEST(WritePacer, AnEngineThatTakesNothingIsAskedAgainSoon) {
  WritePacer pacer;
  pacer.OnRefused(kStart);
  EXPECT_TRUE(pacer.stalled());
  EXPECT_EQ(pacer.retry_at(), kStart + WritePacer::kPause);
  pacer.OnRefused(kStart + std::chrono::minutes(1));
  EXPECT_EQ(pacer.retry_at(), kStart + std::chrono::milliseconds(60'200));
  pacer.OnWritten();
  EXPECT_FALSE(pacer.stalled());
}

TEST(WritePacer, AsksForLessAfterARefusalAndForMoreAgainWhileAllIsWell) {
  WritePacer pacer;
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMax);
  for (int i = 0; i < 10; ++i) pacer.OnRefused(kStart);
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMin);
  pacer.OnWritten();
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMin);
  for (int i = 0; i < 100; ++i) pacer.OnWritten();
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMax);
}

}  // namespace
}  // namespace rasputin::range
