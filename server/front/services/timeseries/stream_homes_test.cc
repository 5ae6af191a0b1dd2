// To which series the points of one declared stream go.

#include "server/front/services/timeseries/stream_homes.h"

#include <cctype>
#include <chrono>
#include <cstdint>
#include <string>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

// Sends one point each minute, under the labels of each letter. Returns the series that they reach,
// in capitals where a first total would not count, and "-" for a point that adds nothing.
std::string LeadMinutes(const std::string& letters, uint64_t declared = 1) {
  StreamHomes homes;
  std::string reached;
  for (const char letter : letters) {
    const std::chrono::minutes minute(reached.size() + 1);
    CellPortion portion;
    portion.started.push_back({.declared = declared, .labels = static_cast<uint64_t>(letter)});
    storage::v1::RecordedCell& cell = portion.cells.emplace_back();
    cell.set_series(std::string(1, letter));
    cell.set_time_ms(minute.count() * 60'000);
    homes.Lead(Instant() + minute, 100, &portion);
    const char series = cell.series().at(0);
    reached += cell.may_be_counted() ? static_cast<char>(std::toupper(series)) : series;
    if (cell.is_gauge()) reached.back() = '-';
  }
  return reached;
}

TEST(StreamHomes, PointsGoHomeWhileGatewaysTakeTurns) {
  EXPECT_EQ(LeadMinutes("abababab"), "aBaAaAaA");
  EXPECT_EQ(LeadMinutes("abcabcabc"), "aBCaAAaAA");
}

TEST(StreamHomes, ASingleChangeOfLabelsMovesNoPoint) { EXPECT_EQ(LeadMinutes("aabbb"), "aaBBB"); }

TEST(StreamHomes, PointsGoHomeInAnyOrder) { EXPECT_EQ(LeadMinutes("ababbbaab"), "aBaAAAaaA"); }

TEST(StreamHomes, AReturnAddsNothingIfAnotherSeriesHasGrown) {
  EXPECT_EQ(LeadMinutes("abbaba"), "aBB-Aa");
  EXPECT_EQ(LeadMinutes("a" + std::string(20, 'b') + "aa"), "a" + std::string(20, 'B') + "-a");
}

TEST(StreamHomes, AStreamLeavesAHomeWhoseLabelsHaveEnded) {
  EXPECT_EQ(LeadMinutes("aba" + std::string(12, 'b') + "a"), "aBa" + std::string(10, 'A') + "-Bb");
}

TEST(StreamHomes, ASenderWithoutAnInstanceIdIsLeftAlone) {
  EXPECT_EQ(LeadMinutes("ababab", /*declared=*/0), "ababab");
}

}  // namespace
}  // namespace rasputin::server
