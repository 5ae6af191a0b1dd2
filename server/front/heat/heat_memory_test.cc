// Fills a recorder, and measures what it holds of the heap.
//
// The test counts what operator new gives out, as malloc rounds it up, so it has a binary of its
// own.

#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <new>
#include <string>
#include <vector>

#include "server/front/heat/testing/heat_bench.h"

namespace {

size_t live_bytes = 0;

size_t SizeWithHeader(void* block) { return malloc_usable_size(block) + 8; }

}  // namespace

void* operator new(size_t size, const std::nothrow_t& /*tag*/) noexcept {
  void* block = std::malloc(size);
  if (block == nullptr) std::abort();
  live_bytes += SizeWithHeader(block);
  return block;
}

void* operator new(size_t size) { return operator new(size, std::nothrow); }

void operator delete(void* block) noexcept {
  if (block == nullptr) return;
  live_bytes -= SizeWithHeader(block);
  std::free(block);
}

void operator delete(void* block, size_t /*size*/) noexcept { operator delete(block); }

namespace rasputin::server {
namespace {

// Returns the bytes that a restart of store 1 frees.
size_t FreedByRestart(HeatBench* bench) {
  const size_t before = live_bytes;
  bench->Start(1);
  return before - live_bytes;
}

TEST(HeatMemory, AnIdleWeekTakesNone) {
  HeatBench bench;
  for (int column = 0; column < 7 * 8640; ++column) bench.Pass(10'000);
  EXPECT_LT(FreedByRestart(&bench), 1000u);
}

// All columns of all resolutions have all their parts, the keys are as long and as many as they can
// be, and both lists of events are full.
TEST(HeatMemory, AFullRecorderTakesLessThanFourMegabytesAndStillShowsItsHotRanges) {
  HeatBench bench;
  const std::vector<uint64_t> ranges = bench.MakeRanges(20'000, std::string(58, 'x'));
  const uint64_t other = bench.Split("", 3);
  for (const uint64_t range : ranges) bench.Lead(range, 1);
  constexpr int kWeekColumns = 7 * 8640;
  size_t most_bytes = 0;
  for (int column = 0, left = kWeekColumns; left > 0; ++column, --left) {
    // One busy column fills the coarser one that contains it.
    if (left <= 360 || (left <= 8640 && left % 6 == 0) || left % 60 == 0) {
      // The keys repeat in the last six days, so that no part loses its key any more.
      const size_t first = left > 6 * 8640 ? column / 60 * 126 % 19'800 : column % 11 * 126;
      for (size_t i = 0; i < 126; ++i) bench.Serve(ranges[first + i], 10);
      bench.Serve(other, 600);
    }
    if (column == 600) bench.Serve(ranges[19'900], 6'000'000);
    bench.Pass(10'000);
    most_bytes = std::max(most_bytes, live_bytes);
  }

  admin::v1::GetHeatMapRequest week;
  week.set_span_seconds(7 * 86'400);
  {
    const admin::v1::GetHeatMapResponse map = bench.Map(week);
    EXPECT_TRUE(std::any_of(map.rows().begin(), map.rows().end(), [&](const auto& row) {
      return row.range_id() == ranges[19'900] && row.ranges() == 1;
    }));
  }
  const size_t above_end = most_bytes - std::min(most_bytes, live_bytes);
  const size_t bytes = FreedByRestart(&bench) + above_end;
  std::cout << "A full recorder holds " << bytes << " bytes.\n";
  EXPECT_LT(bytes, 4'000'000u);
  EXPECT_GT(bytes, 3'700'000u) << "The test does not fill the recorder.";
}

}  // namespace
}  // namespace rasputin::server
