// Checks that the guess of the next series changes no answer, and that ended series make room.

#include "server/front/services/timeseries/known_series.h"

#include <cstdint>
#include <string>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

constexpr uint32_t kHour = 3600;

SeriesHash HashOf(uint32_t number) { return SeriesHash::Of(1, std::to_string(number)); }

uint32_t IdIn(const KnownSeries::Entry* entry) {
  return entry == nullptr ? KnownSeries::kNoId : entry->id;
}

TEST(KnownSeries, FindsSeriesInAnyOrder) {
  KnownSeries known(1 << 20);
  for (uint32_t n = 0; n < 1000; ++n) known.Set(HashOf(n), {1, n});
  KnownSeries::Cursor cursor;
  for (const uint32_t stride : {1, 1, 7, 7, 0, 1}) {
    for (uint32_t i = 0; i < 1100; ++i) {
      const uint32_t n = i * stride % 1100;
      ASSERT_EQ(IdIn(known.FindNext(HashOf(n), &cursor)), n < 1000 ? n : KnownSeries::kNoId);
    }
  }
}

TEST(KnownSeries, AFullTableUpdatesItsSeriesButTakesNoFurtherOnes) {
  KnownSeries known(4096);
  for (uint32_t n = 0; n < 1000; ++n) known.Set(HashOf(n), {1, n});
  known.Set(HashOf(0), {2, 77});
  EXPECT_EQ(IdIn(known.Find(HashOf(0))), 77U);
  EXPECT_EQ(known.Find(HashOf(4096 / sizeof(SeriesHash))), nullptr);
}

TEST(KnownSeries, AnEndedSeriesIsNotGuessedAndItsPlaceIsUsedAgain) {
  KnownSeries known(1 << 16);
  KnownSeries::Cursor cursor;
  for (uint32_t n = 0; n < 1000; ++n) known.Set(HashOf(n), {1, n});
  for (uint32_t n = 0; n < 1000; ++n) ASSERT_EQ(IdIn(known.FindNext(HashOf(n), &cursor)), n);
  // Only the even series go on.
  for (uint32_t n = 0; n < 1000; n += 2) known.Set(HashOf(n), {2 * kHour, n});
  for (uint32_t n = 0; n < 1000; n += 2) known.Set(HashOf(n), {3 * kHour, n});
  for (uint32_t n = 0; n < 1000; ++n)
    ASSERT_EQ(IdIn(known.FindNext(HashOf(n), &cursor)), n % 2 == 0 ? n : KnownSeries::kNoId);
  for (uint32_t n = 1000; n < 1900; ++n) known.Set(HashOf(n), {3 * kHour, n});
  for (uint32_t n = 0; n < 1900; ++n) {
    const bool is_known = n % 2 == 0 || n >= 1000;
    ASSERT_EQ(IdIn(known.FindNext(HashOf(n), &cursor)), is_known ? n : KnownSeries::kNoId);
  }
}

}  // namespace
}  // namespace rasputin::server
