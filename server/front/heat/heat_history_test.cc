// Tests what remains of columns when there are more keys than the table holds.

#include "server/front/heat/heat_history.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "api/route/full_key.h"
#include "api/route/router.h"

namespace rasputin::server::heat_map {
namespace {

// Returns 60 busy ranges in four collections. Each has keys of its own, and as many reads as the id
// of its collection.
std::vector<Span> RandomSpans(std::mt19937* random, SpareKeys* spare) {
  std::vector<Span> spans;
  for (uint64_t i = 0; i < 60; ++i) {
    const uint64_t id = 1 + i % 4 * 2;
    const std::string start = api::FullKey(id, std::to_string(1'000'000 + (*random)() % 999'999));
    spans.push_back(
        SpanOfRange(spare->emplace_front(start), spare->emplace_front(start + "z"), spare));
    spans.back().counts[0] = static_cast<double>(id);
    spans.back().ranges = 1;
  }
  std::sort(spans.begin(), spans.end(), StartsBefore);
  return spans;
}

TEST(HeatHistory, LosingKeysKeepsTheOrderAndEachCollectionsLoad) {
  const api::Router router;
  HeatHistory history(&router, 0, 0);
  std::mt19937 random(1);
  for (int column = 1; column <= 360; ++column) {
    SpareKeys spare;
    history.Close(history.due_ms(), 0, Condense(RandomSpans(&random, &spare), router));
  }
  for (size_t resolution = 0; resolution < kResolutions.size(); ++resolution) {
    const std::vector<const StoredColumn*> columns = history.Columns(resolution, 0);
    const int64_t step_ms = kResolutions[resolution].step_ms;
    ASSERT_EQ(static_cast<int64_t>(columns.size()), 3'600'000 / step_ms);
    for (const StoredColumn* column : columns) {
      ASSERT_LE(column->parts.size(), kPartsMax);
      ASSERT_EQ(column->parts.back().ranges, 0u);
      std::map<uint64_t, double> reads;
      for (size_t i = 0; i + 1 < column->parts.size(); ++i) {
        const absl::string_view start = history.keys().Get(column->parts[i].key);
        const absl::string_view end = history.keys().Get(column->parts[i + 1].key);
        ASSERT_LT(start, end);
        if (column->parts[i].ranges == 0) continue;
        ASSERT_EQ(api::CollectionOf(start), api::CollectionOf(end));
        reads[api::CollectionOf(start)] += column->parts[i].Load().counts[0];
      }
      for (const uint64_t id : {1, 3, 5, 7}) {
        const double served =
            15.0 * static_cast<double>(id) * static_cast<double>(step_ms) / 10'000;
        EXPECT_NEAR(reads[id], served, served / 10);
      }
    }
  }
}

}  // namespace
}  // namespace rasputin::server::heat_map
