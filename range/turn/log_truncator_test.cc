// Tests log_truncator.h without a Store around it.

#include "range/turn/log_truncator.h"

#include <gtest/gtest.h>

#include <chrono>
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
  // Adds range 5 with so much data, whose one flushed entry a learner lacks.
  void AddRange(type::v1::CollectionType type, size_t size_bytes) {
    options.log_retain_bytes = options.log_retain_dead_bytes = 1;
    RangeDescriptor descriptor = Range(5, "a", "m", {1, 2});
    descriptor.set_collection_type(type);
    descriptor.mutable_replicas(1)->set_role(type::v1::REPLICA_ROLE_LEARNER);
    truncator.MarkDirty(AddLeader(descriptor));
    batch.Put(kv::DataKey(kDefaultCollectionId, "b"), std::string(size_bytes, 'x'));
    ASSERT_TRUE(batch.Commit().ok());
    FlushEngine();
  }
  bool KeepsTheEntry() {
    EXPECT_TRUE(truncator.Run(now).ok());
    return log->Start(RangeId(5)).index == Index(1);
  }
};

TEST_F(AbsentMemberTest, AKeyspaceKeepsALongerLogWithoutFlushingUntilTheDiskIsFull) {
  AddRange(type::v1::COLLECTION_TYPE_ETCD, 1 << 20);
  EXPECT_TRUE(KeepsTheEntry());
  options.log_live_bytes_max = 4096;
  for (uint64_t id = 1000; log->stats().bytes_live <= options.log_live_bytes_max; ++id) {
    AddLeader(Range(id, std::to_string(id), std::to_string(id + 1), {1}));
  }
  EXPECT_TRUE(KeepsTheEntry());
  EXPECT_FALSE(engine.FlushUnderWay());
  engine.SetOutOfSpace(true);
  EXPECT_FALSE(KeepsTheEntry());
}

TEST_F(AbsentMemberTest, ALogThatStaysTooLongForcesFewFlushes) {
  AddRange(type::v1::COLLECTION_TYPE_KV, 16);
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

TEST_F(AbsentMemberTest, AKeyspaceKeepsNoMoreThanAQuarterOfItsSize) {
  AddRange(type::v1::COLLECTION_TYPE_ETCD, 16);
  EXPECT_FALSE(KeepsTheEntry());
}

TEST_F(AbsentMemberTest, OtherTypesKeepTheUsualLog) {
  AddRange(type::v1::COLLECTION_TYPE_LOG, 1 << 20);
  EXPECT_FALSE(KeepsTheEntry());
}

}  // namespace
}  // namespace rasputin::range
