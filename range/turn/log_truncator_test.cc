// Tests log_truncator.h without a Store around it.

#include "range/turn/log_truncator.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "range/testing/snapshot_bench.h"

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

}  // namespace
}  // namespace rasputin::range
