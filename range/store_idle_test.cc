// Ranges that nobody uses: nothing is sent, logged or scheduled for them, and when their leader's
// store is lost they elect others without all beginning at once.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "range/testing/election_runs.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

std::string Key(int i) { return CollectionPrefix(2) + "key-" + std::to_string(10000 + i); }

// Ranges 101 to 100 + `ranges`, all led by the store that leads range 2.
void Split(TestCluster* cluster, int ranges) {
  for (int i = ranges; i > 0; --i) {
    const std::string body = SplitBody(Key(i), static_cast<uint64_t>(100 + i), 2);
    CHECK(cluster->CallLeader(2, kv::Operation::kSplit, Key(i), body).outcome == Outcome::kOk);
  }
}

uint64_t RecordsLogged(TestCluster* cluster) {
  uint64_t records = 0;
  for (int id = 1; id <= 3; ++id) records += cluster->store(id).log()->stats().records;
  return records;
}

// In a minute with 200 ranges: one question in turn by each store for each lease length, and its
// answer never comes since nobody has left; the log has a probe of the disk for each quarter of a
// lease, and what leases put on record. Both are as with two ranges.
TEST(StoreIdle, RangesSendAndLogNothing) {
  constexpr int kSeconds = 60;
  TestClusterOptions options;
  options.complete_flushes = true;
  options.store.flush_bytes = 1;
  TestCluster few(options);
  few.RunFor(10'000);
  const uint64_t few_logged_before = RecordsLogged(&few);
  few.RunFor(kSeconds * 1000);
  const uint64_t few_logged = RecordsLogged(&few) - few_logged_before;

  TestCluster cluster(options);
  Split(&cluster, 200);
  cluster.RunFor(10'000);
  const uint64_t sent_before = cluster.messages_sent();
  const uint64_t logged_before = RecordsLogged(&cluster);
  const size_t events_before = cluster.events().size();
  cluster.RunFor(kSeconds * 1000);
  const uint64_t questions_max = 3 * kSeconds / 2 + 3;
  EXPECT_LE(cluster.messages_sent() - sent_before, questions_max);
  EXPECT_LE(RecordsLogged(&cluster) - logged_before, few_logged + 3);
  EXPECT_EQ(cluster.events().size(), events_before);
}

// What a store waits for does not depend on how many ranges it leads: it is woken for its leases
// and looks after them, not for each range. Between two looks no instant lies nearer than one at
// which the support of some store would end.
TEST(StoreIdle, LeadersHaveNoTimersOfTheirOwn) {
  TestClusterOptions options;
  options.complete_flushes = true;  // What is not flushed is looked after every half second.
  options.store.flush_bytes = 1;
  TestCluster cluster(options);
  Split(&cluster, 50);
  cluster.RunFor(10'000);
  const auto left = std::chrono::milliseconds(500);
  for (int i = 0; i < 5000; ++i) {
    cluster.RunFor(1);
    for (int id = 1; id <= 3; ++id) {
      ASSERT_GT(cluster.store(id).NextDeadline(), cluster.Now().boot + left) << "store " << id;
    }
  }
}

size_t Campaigning(TestCluster* cluster, int id) {
  size_t count = 0;
  for (const ReplicaStatus& replica : cluster->store(id).ListReplicas(cluster->Now())) {
    const bool campaigns =
        replica.role != consensus::Role::kFollower && replica.role != consensus::Role::kLeader;
    if (campaigns && replica.descriptor.range_id() != kMetaRangeId) ++count;
  }
  return count;
}

size_t Serving(TestCluster* cluster, const std::set<int>& stores) {
  size_t count = 0;
  for (const int id : stores) count += cluster->store(id).CountReplicas(cluster->Now()).serving;
  return count;
}

TEST(StoreIdle, ALostStoresRangesAreElectedAFewAtATime) {
  constexpr size_t kCampaignsMax = 3;
  constexpr int kRanges = 60;
  TestClusterOptions options;
  options.store.campaigns_max = kCampaignsMax;
  TestCluster cluster(options);
  Split(&cluster, kRanges);
  const int lost = cluster.Leader(2);
  cluster.Crash(lost);
  std::set<int> left = {1, 2, 3};
  left.erase(lost);
  size_t most = 0;
  const bool all_led = cluster.RunUntil(
      [&] {
        for (const int id : left) most = std::max(most, Campaigning(&cluster, id));
        return Serving(&cluster, left) == kRanges + 2;
      },
      60'000);
  EXPECT_TRUE(all_led) << Serving(&cluster, left) << " of " << kRanges + 2;
  EXPECT_LE(most, kCampaignsMax);
  EXPECT_GE(most, 2u);  // Else this test says nothing.
}

TEST(StoreIdle, ALostStoresRangesServeAgainSoonAfterItsLeaseThoughTheirCampaignsQueue) {
  constexpr int kRanges = 60;
  TestClusterOptions options;
  options.store.campaigns_max = 16;
  TestCluster cluster(options);
  Split(&cluster, kRanges);
  const int lost = cluster.Leader(2);
  cluster.Crash(lost);
  std::set<int> left = {1, 2, 3};
  left.erase(lost);
  const auto limit = options.store.lease_duration * 115 / 100 / std::chrono::milliseconds(1);
  EXPECT_TRUE(cluster.RunUntil([&] { return Serving(&cluster, left) == kRanges + 2; },
                               static_cast<int>(limit)));
}

// Who abdicates repeats its releases and stands for election at the same time.
TEST(StoreIdle, AStoreThatLostItsLeasesIsLedAgainThoughItMayCampaignForOneRangeAtATime) {
  constexpr int kRanges = 40;
  TestClusterOptions options;
  options.store.campaigns_max = 1;
  TestCluster cluster(options);
  Split(&cluster, kRanges);
  const int leader = cluster.Leader(2);
  for (int id = 1; id <= 3; ++id) cluster.Isolate(id, true);
  cluster.RunFor(20'000);
  EXPECT_EQ(Serving(&cluster, {1, 2, 3}), 0u);
  cluster.Isolate(leader, false);
  cluster.Isolate(leader % 3 + 1, false);
  EXPECT_TRUE(cluster.RunUntil(
      [&] {
        return Serving(&cluster, {1, 2, 3}) == kRanges + 2;
      },
      60'000));
}

TEST(StoreIdle, QueuedElectionsDoNotWakeAStoreThatStartsAlone) {
  EXPECT_EQ(StartsAloneWithManyRanges(1), "");
}

TEST(StoreIdle, RangesWithoutAQuorumDoNotDelayAFailover) {
  EXPECT_EQ(FailsOverBesideDeadRanges(1), "");
}

}  // namespace
}  // namespace rasputin::range
