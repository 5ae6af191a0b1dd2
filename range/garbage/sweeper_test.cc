// Whole stores delete their garbage by themselves, and then fall silent.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kRange = 2;

class SweeperTest : public testing::Test {
 protected:
  static TestClusterOptions Options() {
    TestClusterOptions options;
    options.store.sweep_interval = std::chrono::milliseconds(100);
    options.store.sweep_rows = 2;
    return options;
  }

  void Call(kv::Operation operation, const std::string& key, const std::string& body) {
    const Response response =
        cluster_.CallLeader(kRange, operation, kv::FullKey(kDefaultCollectionId, key), body);
    ASSERT_EQ(response.outcome, Outcome::kOk) << response.message;
  }
  void Set(const std::string& key, uint64_t expires_after_ms = 0) {
    kv::v1::SetRequest set;
    set.set_key(key);
    set.set_expires_after_ms(expires_after_ms);
    Call(kv::Operation::kSet, key, set.SerializeAsString());
  }
  void Open(uint64_t hold_ms, uint64_t retention_ms) {
    storage::v1::CloseCommand close;
    close.mutable_hold()->set_duration_ms(hold_ms);
    close.mutable_retention()->set_duration_ms(retention_ms);
    Call(kv::Operation::kClose, "", close.SerializeAsString());
  }

  int Rows(char space) {
    const std::string begin = space + kv::FullKey(kDefaultCollectionId, "");
    const auto rows = cluster_.engine(1).NewIterator(begin, std::string(1, space + 1));
    int count = 0;
    for (rows->Seek(begin); rows->Valid(); rows->Next()) ++count;
    return count;
  }
  bool HasWindowRow() {
    return cluster_.engine(1).Get(kv::RangeRowKey(kRange, kv::kWindowRow))->has_value();
  }
  void ExpectEqualAndSilent() {
    cluster_.RunFor(1000);
    ASSERT_TRUE(cluster_.Converges(kRange));
    const std::string key = kv::RangeRowKey(kRange, kv::kAppliedRow);
    const std::string applied = **cluster_.engine(1).Get(key);
    cluster_.RunFor(2000);
    EXPECT_EQ(**cluster_.engine(1).Get(key), applied);
  }

  TestCluster cluster_{Options()};
};

TEST_F(SweeperTest, AnIdleRangeLosesItsHistoryWhenTheHoldRunsOut) {
  Open(/*hold_ms=*/2000, /*retention_ms=*/0);
  for (int i = 0; i < 10; ++i) Set("k");
  cluster_.RunFor(1000);
  EXPECT_EQ(Rows(kv::kHistorySpace), 9);
  cluster_.RunFor(2000);
  EXPECT_EQ(Rows(kv::kHistorySpace), 0);
  EXPECT_FALSE(HasWindowRow());
  ExpectEqualAndSilent();
}

TEST_F(SweeperTest, HistoryFollowsTheRetentionUnderLoadAndAfterIt) {
  Open(/*hold_ms=*/0, /*retention_ms=*/500);
  for (int i = 0; i < 400; ++i) {
    Set(std::to_string(i % 7));
    cluster_.RunFor(10);
    ASSERT_LT(Rows(kv::kHistorySpace), 100);
  }
  EXPECT_GT(Rows(kv::kHistorySpace), 25);
  EXPECT_GT(cluster_.store(cluster_.Leader(kRange)).counters().rows_swept, 250u);
  cluster_.RunFor(1500);
  EXPECT_EQ(Rows(kv::kHistorySpace), 0);
  EXPECT_EQ(Rows(kv::kDataSpace), 7);
  ExpectEqualAndSilent();
}

TEST_F(SweeperTest, ExpiredRowsGoAlthoughAllStoresRestartDuringTheSweep) {
  Set("stays");
  for (int i = 0; i < 30; ++i) Set(std::to_string(i), 1000);
  cluster_.RunFor(500);
  ASSERT_EQ(Rows(kv::kDataSpace), 31);
  ASSERT_TRUE(cluster_.RunUntil([&] { return Rows(kv::kDataSpace) < 31; }));
  ASSERT_GT(Rows(kv::kDataSpace), 1);
  for (int store = 1; store <= 3; ++store) {
    ASSERT_TRUE(cluster_.engine(store).StartFlush().ok());
    cluster_.engine(store).CompleteFlush();
    cluster_.Crash(store);
    cluster_.Restart(store);
  }
  ASSERT_TRUE(cluster_.RunUntil([&] { return !HasWindowRow(); }));
  EXPECT_EQ(Rows(kv::kDataSpace), 1);
  ExpectEqualAndSilent();
}

// [T-123] Passes alone would come only every 20 seconds.
TEST_F(SweeperTest, ASubscribersRangeDeletesExpiredRowsSoonAlsoUnderANewLeader) {
  for (int i = 0; i < 2000; ++i) Set("m" + std::to_string(i));
  Set("lasting", 600'000);
  storage::v1::CloseCommand close;
  close.set_indexes(true);
  close.mutable_hold()->set_duration_ms(600'000);
  close.mutable_hold()->mutable_readers()->set_subscriptions(1);
  Call(kv::Operation::kClose, "", close.SerializeAsString());
  cluster_.RunFor(8000);
  Set("brief", 100);
  Set("inherited", 8000);
  cluster_.RunFor(500);
  EXPECT_EQ(Rows(kv::kDataSpace), 2002);
  ASSERT_TRUE(MergeSteps(&cluster_).Lead(kRange, cluster_.Leader(kRange) % 3 + 1));
  cluster_.RunFor(8000);
  EXPECT_EQ(Rows(kv::kDataSpace), 2001);
  EXPECT_EQ(Rows(kv::kHistorySpace), 2);
  EXPECT_TRUE(cluster_.Converges(kRange));
}

// A pass takes five seconds here, and each leader has two.
TEST_F(SweeperTest, GarbageAtBothEndsGoesAlthoughNoLeaderStaysForAWholePass) {
  for (int i = 0; i < 2000; ++i) Set("m" + std::to_string(i));
  Set("z", 1);
  for (int round = 0; round < 20 && Rows(kv::kDataSpace) > 2000; ++round) {
    ASSERT_TRUE(MergeSteps(&cluster_).Lead(kRange, round % 3 + 1));
    cluster_.RunFor(2000);
    if (round == 0) Set("a", 1);  // The pass has gone by this key.
  }
  EXPECT_EQ(Rows(kv::kDataSpace), 2000);
}

}  // namespace

}  // namespace rasputin::range
