// Tests log_truncator.h without a Store around it.

#include "range/turn/log_truncator.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "kv/format/key.h"
#include "range/testing/snapshot_bench.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::Instant;

class LogTruncatorTest : public SnapshotBench {
 protected:
  LogTruncator truncator{&options,  ports.engine, log.get(), &leases,
                         &replicas, &absorbed,    &outgoing, opened_at};
};

TEST_F(LogTruncatorTest, TruncatesOnlyWhatTheEngineHasFlushed) {
  Replica* leader = AddLoneLeader();
  truncator.MarkDirty(leader);
  ASSERT_TRUE(truncator.Run(now).ok());
  EXPECT_EQ(log->Start(RangeId(5)).index, Index(1));
  FlushEngine();
  ASSERT_TRUE(truncator.Run(now).ok());
  EXPECT_EQ(log->Start(RangeId(5)).index, Index(2));
  EXPECT_EQ(truncator.NextDeadline(), Instant::max());
}

TEST_F(LogTruncatorTest, StartsAFlushOnlyBeyondTheLimit) {
  AddLoneLeader();
  ASSERT_TRUE(truncator.Run(now).ok());
  EXPECT_FALSE(engine.FlushUnderWay());
  options.flush_bytes = 1;
  ASSERT_TRUE(truncator.Run(now).ok());
  EXPECT_TRUE(engine.FlushUnderWay());
}

TEST_F(LogTruncatorTest, HurriesThroughManyRangesOnlyAfterAFlush) {
  constexpr uint64_t kFirst = 1000;
  constexpr uint64_t kEnd = 1300;
  for (uint64_t id = kFirst; id < kEnd; ++id) {
    truncator.MarkDirty(AddLeader(Range(id, std::to_string(id), std::to_string(id + 1), {1})));
  }
  const Instant soon = now.boot + std::chrono::milliseconds(100);
  ASSERT_TRUE(truncator.Run(now).ok());
  EXPECT_GT(truncator.NextDeadline(), soon);
  FlushEngine();
  do {
    ASSERT_TRUE(truncator.Run(now).ok());
  } while (truncator.NextDeadline() < soon);
  for (uint64_t id = kFirst; id < kEnd; ++id) EXPECT_EQ(log->Start(RangeId(id)).index, Index(2));
}

TEST_F(LogTruncatorTest, AnUploadDoesNotWaitForTheNextRunOrFlush) {
  options.flush_bytes = 1;
  truncator.MarkDirty(AddLoneLeader());
  ASSERT_TRUE(truncator.Run(now).ok());
  engine.CompleteFlush();
  AddLeader(Range(6, "m", "z", {1}));
  EXPECT_GT(truncator.NextDeadline(), now.boot);
  replicas.context().item_bytes_applied += 2;
  EXPECT_LE(truncator.NextDeadline(), now.boot);
  ASSERT_TRUE(truncator.Run(now).ok());
  EXPECT_TRUE(engine.FlushUnderWay());
}

TEST_F(LogTruncatorTest, ForgetsADroppedReplica) {
  truncator.MarkDirty(AddLoneLeader());
  EXPECT_EQ(truncator.NextDeadline(), now.boot);
  Drop(5);
  EXPECT_EQ(truncator.NextDeadline(), Instant::max());
}

class AbsentMemberTest : public LogTruncatorTest {
 protected:
  // Adds a range with this much data, whose one flushed entry a learner lacks.
  void AddRange(size_t size_bytes, uint64_t id = 5, const std::string& start = "a") {
    options.log_retain_bytes = options.log_retain_dead_bytes = 1;
    RangeDescriptor descriptor = Range(id, start, start + "z", {1, 2});
    descriptor.mutable_replicas(1)->set_role(type::v1::REPLICA_ROLE_LEARNER);
    truncator.MarkDirty(AddLeader(descriptor));
    batch.Put(kv::DataKey(kDefaultCollectionId, start + "b"), std::string(size_bytes, 'x'));
    ASSERT_TRUE(batch.Commit().ok());
    FlushEngine();
  }
  bool KeepsTheEntry(uint64_t id = 5) {
    EXPECT_TRUE(truncator.Run(now).ok());
    return log->Start(RangeId(id)).index == Index(1);
  }
};

TEST_F(AbsentMemberTest, TheLogIsKeptAndWatchedUntilTheDiskIsFull) {
  AddRange(1 << 20);
  EXPECT_TRUE(KeepsTheEntry());
  EXPECT_NE(truncator.NextDeadline(), Instant::max());
  engine.SetOutOfSpace(true);
  EXPECT_FALSE(KeepsTheEntry());
  EXPECT_EQ(truncator.NextDeadline(), Instant::max());
}

TEST_F(AbsentMemberTest, TheLogYieldsBeforeTheDiskIsFull) {
  AddRange(1 << 20);
  EXPECT_TRUE(KeepsTheEntry());
  directory.SetCapacity(UINT64_MAX - *directory.FreeBytes() + 100);
  EXPECT_FALSE(KeepsTheEntry());
}

TEST_F(AbsentMemberTest, RangesShareOneBudgetOfEntries) {
  options.log_kept_entries_max = 1;
  AddRange(1 << 20);
  AddRange(1 << 20, 6, "m");
  EXPECT_NE(KeepsTheEntry(5), KeepsTheEntry(6));
}

TEST_F(AbsentMemberTest, ALogThatStaysTooLongForcesFewFlushes) {
  options.log_retain_sizes = 0;
  AddRange(16);
  options.log_live_bytes_max = 4096;
  for (uint64_t id = 1000; log->stats().bytes_live <= 2 * options.log_live_bytes_max; ++id) {
    AddLeader(Range(id, std::to_string(id), std::to_string(id + 1), {1}));
  }
  int flushes = 0;
  for (int run = 0; run < 40; ++run, now.boot += std::chrono::milliseconds(500)) {
    ASSERT_TRUE(truncator.Run(now).ok());
    flushes += engine.FlushUnderWay() ? 1 : 0;
    engine.CompleteFlush();
  }
  EXPECT_TRUE(truncator.IsLogTooLong());
  EXPECT_EQ(flushes, 2);
}

TEST_F(AbsentMemberTest, ADeadMemberIsWorthOnlyAQuarterOfTheRange) {
  AddRange(64);
  EXPECT_TRUE(KeepsTheEntry());
  Advance(options.dead_after + 2 * kLease);
  truncator.MarkDirty(replicas.Find(RangeId(5)));
  EXPECT_FALSE(KeepsTheEntry());
}

}  // namespace
}  // namespace rasputin::range
