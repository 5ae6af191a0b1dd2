// Tables of numbers in words.

#include "range/load/figures.h"

#include <gtest/gtest.h>

namespace rasputin::range {
namespace {

TEST(Figures, Counts) {
  EXPECT_EQ(FormatCount(0.2), "0");
  EXPECT_EQ(FormatCount(999.6), "1,000");
  EXPECT_EQ(FormatCount(1234567), "1,234,567");
  EXPECT_EQ(FormatCount(-1), "0");
}

TEST(Figures, CoresTimesAndShares) {
  EXPECT_EQ(FormatCores(0.517), "0.52");
  EXPECT_EQ(FormatTime(std::chrono::milliseconds(90999)), "90 s");
  EXPECT_EQ(FormatTime(std::chrono::seconds(719)), "11 min");
  EXPECT_EQ(FormatShare(0.515), "52%");
}

}  // namespace
}  // namespace rasputin::range
