// Tests which positions a range disowns, and that splits, merges and restarts keep that [T-40].

#include "kv/history/history_start.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/history/window.h"

namespace rasputin::kv {
namespace {

using Cause = HistoryStart::Cause;

constexpr uint64_t kStart = uint64_t{1000} << 16;

TEST(HistoryStart, DisownsOnlyOlderPositions) {
  EXPECT_FALSE(HistoryStart().Disowns(0));
  const HistoryStart recovered{Cause::kRecovered, kStart};
  EXPECT_TRUE(recovered.Disowns(1));
  EXPECT_TRUE(recovered.Disowns(kStart - 1));
  EXPECT_FALSE(recovered.Disowns(kStart));
  EXPECT_TRUE(HistoryStart::Pending(Cause::kMadeAnew).Disowns(UINT64_MAX));
  EXPECT_EQ(recovered.Refuse(1, /*horizon=*/2).version, kStart);
}

TEST(HistoryStart, ANewClusterOwnsTheEmptyState) {
  for (const uint64_t version : {uint64_t{0}, kStart}) {
    const HistoryStart created{Cause::kNewCluster, version};
    EXPECT_FALSE(created.Disowns(1));
    EXPECT_TRUE(created.Disowns(kStart - 1));
  }
}

TEST(HistoryStart, SurvivesSplitsAndMergesOfEmptyWindows) {
  MemoryEngine engine;
  IndexedBatch batch(&engine);
  Window left;
  Window right;
  left.SetStart(1, {Cause::kNewCluster, kStart}, &batch);
  right.SetStart(2, {Cause::kRecovered, kStart + 1}, &batch);
  left.Merge({/*range_id=*/1}, right, kStart + 1, &batch);
  left.Split(3, /*floor=*/0, &batch);
  right.Merge({/*range_id=*/2}, Window(), kStart + 2, &batch);
  ASSERT_TRUE(batch.Commit().ok());
  for (const uint64_t range : {1, 2, 3}) {
    Window loaded;
    ASSERT_TRUE(loaded.Load(range, engine).ok());
    EXPECT_EQ(loaded.start().cause, Cause::kRecovered) << range;
    EXPECT_EQ(loaded.start().version, kStart + 1) << range;
  }
}

}  // namespace
}  // namespace rasputin::kv
