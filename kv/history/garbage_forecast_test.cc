// Little garbage waits in proportion to the rows of its range, but not without a limit.

#include "kv/history/garbage_forecast.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

TEST(GarbageForecast, OneExpiredRowAmongEightyMillionWaitsForADay) {
  constexpr uint64_t kHourMs = 3'600'000;
  GarbageForecast forecast;
  forecast.AddLasting(80'000'000);
  forecast.AddEnding(/*end=*/2, /*horizon=*/1, /*steps=*/1);
  forecast.Complete(1);
  const auto is_due_after = [&forecast](uint64_t hours) {
    return forecast.IsDue(VersionAfter(1, hours * kHourMs), VersionAfter(1, hours * kHourMs));
  };
  EXPECT_FALSE(is_due_after(23));
  EXPECT_TRUE(is_due_after(24));
}

}  // namespace
}  // namespace rasputin::kv
