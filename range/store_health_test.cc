// Whole stores of which one is stalled or cut off.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

TestClusterOptions WithShortLog() {
  TestClusterOptions options;
  options.complete_flushes = true;
  options.store.log_live_bytes_max = 100'000;
  return options;
}

class StoreHealthTest : public testing::Test {
 protected:
  StoreHealthTest() {
    Write(1);
    leader = cluster.Leader(2);
    follower = leader % 3 + 1;
  }

  void Write(int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(
          cluster
              .CallLeader(2, kv::Operation::kSet, CollectionPrefix(kDefaultCollectionId) + "k",
                          SetBody("k", std::string(1000, 'v')))
              .outcome,
          Outcome::kOk);
    }
  }
  bool IsFollowerListedAsLagging() {
    for (const Census::Lagging& member : cluster.store(leader).TakeCensus(cluster.Now()).lagging) {
      if (member.range_id == 2 && member.store_id == static_cast<uint64_t>(follower)) return true;
    }
    return false;
  }

  TestCluster cluster{WithShortLog()};
  int leader = 0;
  int follower = 0;
};

TEST_F(StoreHealthTest, AStalledFollowerKeepsItsLogShortAndCatchesUpLater) {
  cluster.engine(follower).LimitDebt(1);
  Write(3);
  cluster.RunFor(5000);
  EXPECT_FALSE(IsFollowerListedAsLagging());
  Write(600);
  const uint64_t bytes = cluster.store(follower).log()->stats().bytes_live;
  Write(2000);
  EXPECT_EQ(cluster.store(follower).log()->stats().bytes_live, bytes);
  EXPECT_TRUE(IsFollowerListedAsLagging());
  cluster.engine(follower).LimitDebt(0);
  EXPECT_TRUE(cluster.Converges(2));
}

TEST_F(StoreHealthTest, WritesGoOnWithinASecondIfOnlyTheLeadersEngineHangs) {
  cluster.engine(leader).LimitDebt(1);
  cluster.CallLeader(2, kv::Operation::kSet, CollectionPrefix(kDefaultCollectionId) + "k",
                     SetBody("k", "fills the engine"));
  cluster.RunFor(1000);
  EXPECT_NE(cluster.Leader(2), leader);
  const auto before = cluster.Now().boot;
  Write(1);
  EXPECT_LT(cluster.Now().boot - before, std::chrono::milliseconds(100));
}

TEST_F(StoreHealthTest, ReadsGoOnAndLeadersStayIfAllEnginesHang) {
  for (const int store : {1, 2, 3}) cluster.engine(store).LimitDebt(2'000'000);
  const std::string key = CollectionPrefix(kDefaultCollectionId) + "k";
  const std::string set = SetBody("k", std::string(2000, 'v'));
  while (cluster.CallLeader(2, kv::Operation::kSet, key, set).outcome == Outcome::kOk) continue;
  cluster.RunFor(10'000);
  EXPECT_EQ(cluster.store(leader).health().own.fitness, Fitness::kUnable);
  EXPECT_EQ(cluster.Leader(2), leader);
  EXPECT_TRUE(ValueOf(cluster.CallLeader(2, kv::Operation::kGet, key, GetBody("k"))).has_value());
}

TEST(StoreBacklog, IsAppliedInShortTurns) {
  TestCluster cluster(3);
  const auto write = [&cluster] {
    cluster.CallLeader(2, kv::Operation::kSet, CollectionPrefix(kDefaultCollectionId) + "k",
                       SetBody("k", std::string(100'000, 'v')));
  };
  write();
  const int follower = cluster.Leader(2) % 3 + 1;
  cluster.engine(follower).LimitDebt(1);
  for (int i = 0; i < 400; ++i) write();
  cluster.engine(follower).LimitDebt(uint64_t{1} << 40);
  uint64_t written = 0;
  cluster.before_turn = [&](int) {
    const uint64_t before = std::exchange(written, cluster.engine(follower).Debt().pending_bytes);
    EXPECT_LT(written - before, 9u << 20);
  };
  ASSERT_TRUE(cluster.Converges(2));
  EXPECT_GT(written, 30u << 20);
}

TEST(StoreBacklog, OfSmallRowsIsAppliedInShortTurnsToo) {
  TestClusterOptions options;
  options.store.apply_entries_max = 100'000;  // A pipeline puts this many rows into a few entries.
  TestCluster cluster(options);
  const auto write = [&cluster](const std::string& key) {
    cluster.CallLeader(2, kv::Operation::kSet, CollectionPrefix(kDefaultCollectionId) + key,
                       SetBody(key, "v"));
  };
  write("k");
  const int follower = cluster.Leader(2) % 3 + 1;
  cluster.engine(follower).LimitDebt(1);
  for (int i = 0; i < 30'000; ++i) write(std::to_string(i));
  cluster.engine(follower).LimitDebt(0);
  uint64_t left = cluster.store(follower).CountUnapplied();
  ASSERT_GT(left, 29'000u);
  cluster.before_turn = [&](int) {
    const uint64_t before = std::exchange(left, cluster.store(follower).CountUnapplied());
    EXPECT_LE(before, left + 8200);
  };
  ASSERT_TRUE(cluster.Converges(2));
}

TEST_F(StoreHealthTest, AMemberThatGrantsNoLeaseDoesNotCountAsWorking) {
  cluster.Isolate(follower, true);
  cluster.RunFor(5000);
  EXPECT_TRUE(IsFollowerListedAsLagging());
}

}  // namespace
}  // namespace rasputin::range
