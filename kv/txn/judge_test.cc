// Tests how comparisons of intervals cross expired and deleted rows.

#include "kv/txn/judge.h"

#include <algorithm>
#include <map>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/testing/memory_engine.h"

namespace rasputin::kv {
namespace {

constexpr int kRows = 5000;

std::string NameOf(int number) { return "k" + std::to_string(10000 + number); }

class Intervals : public testing::Test {
 protected:
  Intervals() {
    scope_.collection_id = 7;
    scope_.floor = 100;
    scope_.empty_spans = batch_.empty_spans();
    for (int i = 0; i < kRows; ++i) Put(i, /*expires=*/50);
    EXPECT_TRUE(batch_.Commit().ok());
  }

  void Put(int number, uint64_t expires) {
    batch_.Put(DataKey(7, NameOf(number)), EncodeRowHeader({1, expires}, 0));
    rows_[number] = {1, expires};
  }

  void Delete(int number) {
    batch_.Delete(DataKey(7, NameOf(number)));
    rows_.erase(number);
  }

  // Returns whether the judge finds exactly the living rows of `rows_` in [first, end).
  bool Agrees(int first, int end, bool as_command) {
    const uint64_t version = scope_.floor + (as_command ? 1 : 0);
    storage::v1::TxnComparison comparison;
    comparison.set_key(FullKey(7, NameOf(first)));
    comparison.mutable_interval()->set_end(end >= kRows ? FullKey(8, "") : FullKey(7, NameOf(end)));
    for (auto row = rows_.lower_bound(first); row != rows_.lower_bound(end); ++row) {
      if (row->second.ExpiredAt(version)) continue;
      comparison.mutable_interval()->add_keys(NameOf(row->first));
      comparison.mutable_interval()->add_versions(1);
    }
    EXPECT_TRUE(as_command || batch_.Commit().ok());
    Judge judge = as_command ? Judge(scope_, version, batch_) : Judge(scope_, engine_);
    const bool holds = judge.Holds(comparison);
    EXPECT_TRUE(judge.status().ok() && !judge.refusal().has_value());
    return holds;
  }
  bool Agrees() { return Agrees(0, kRows, /*as_command=*/true); }

  // Writes a row behind the back of the cache, so only a walk that does not skip it can see it.
  bool Skips(int number) {
    IndexedBatch other(&engine_);
    other.Put(DataKey(7, NameOf(number) + "+"), EncodeRowHeader({1}, 0));
    EXPECT_TRUE(other.Commit().ok());
    return Agrees();
  }

  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_;
  std::map<int, RowHeader> rows_;
};

TEST_F(Intervals, ExpiredRowsAreCrossedOnce) {
  EXPECT_TRUE(Agrees());
  EXPECT_TRUE(Skips(2000));
}

TEST_F(Intervals, AReadLeavesNothingThatACommandWouldSkip) {
  EXPECT_TRUE(Agrees(0, kRows, /*as_command=*/false));
  EXPECT_FALSE(Skips(2000));
}

TEST_F(Intervals, AReadLeavesALongRunToAThreadThatMayWait) {
  const NoWait no_wait;
  EXPECT_TRUE(Agrees(0, 100, /*as_command=*/false));
  EXPECT_FALSE(no_wait.refused());
  storage::v1::TxnComparison all;
  all.set_key(FullKey(7, ""));
  all.mutable_interval()->set_end(FullKey(8, ""));
  Judge(scope_, engine_).Holds(all);
  EXPECT_TRUE(no_wait.refused());
}

TEST_F(Intervals, DeletedRowsAreCrossedOnce) {
  ASSERT_TRUE(engine_.StartFlush().ok());
  engine_.CompleteFlush();  // The engine keeps the deletions of flushed rows.
  for (int i = 0; i < kRows; ++i) Delete(i);
  ASSERT_TRUE(batch_.Commit().ok());
  EXPECT_TRUE(Agrees());
  EXPECT_TRUE(Skips(2000));
}

TEST_F(Intervals, WritesAmongThemAreSeenAndCostNoNewCrossing) {
  EXPECT_TRUE(Agrees());
  Put(1000, /*expires=*/0);
  Put(2000, /*expires=*/0);
  Delete(2000);
  EXPECT_TRUE(Skips(3000));
}

TEST_F(Intervals, ARowWhoseDeletionWasTakenBackIsSeen) {
  Put(2000, /*expires=*/0);
  ASSERT_TRUE(batch_.Commit().ok());
  Delete(2000);
  EXPECT_TRUE(Agrees(0, kRows, /*as_command=*/true));
  batch_.RollBack(0);
  rows_[2000] = {1};
  EXPECT_TRUE(Agrees());
}

TEST_F(Intervals, TheCacheNeverChangesAResult) {
  std::mt19937 random(1);
  const auto below = [&random](int end) { return static_cast<int>(random() % end); };
  for (int step = 0; step < 600; ++step) {
    const int number = below(kRows);
    if (below(3) == 0) Put(number, below(20) == 0 ? 0 : scope_.floor + 1 + below(20));
    if (below(3) == 0) Put(number + 1 == kRows ? 0 : number + 1, scope_.floor + 1);
    for (int i = below(30) == 0 ? std::min(1500, number) : -1; i >= 0; --i) Delete(number - i);
    ASSERT_TRUE(below(4) != 0 || batch_.Commit().ok());
    if (below(50) == 0) batch_.ForgetRows();
    const int first = below(2) * below(kRows);
    ASSERT_TRUE(Agrees(first, first + 1 + below(2 * kRows), below(3) != 0)) << step;
    scope_.floor += below(2);
  }
}

}  // namespace
}  // namespace rasputin::kv
