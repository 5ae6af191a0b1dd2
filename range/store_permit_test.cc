// Tests with whole stores that a read permit ends before anybody else can write its keys.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"
#include "range/types/read_permit.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kLeft = 2;
constexpr uint64_t kRight = 10;

class StorePermitTest : public testing::Test {
 protected:
  StorePermitTest() {
    cluster.on_permit = [this](const auto& granted) { permit = granted; };
    steps.Set(kLeft, "a", "1");
    Earn(kLeft, "a");
  }
  void Earn(uint64_t range, const std::string& key) {
    cluster.RunFor(100);
    steps.Value(range, key);
    ASSERT_NE(permit, nullptr);
    ASSERT_EQ(permit->range.value(), range);
    ASSERT_TRUE(Holds());
  }
  bool Holds() const { return permit->Holds(cluster.Now()); }

  TestCluster cluster{3};
  MergeSteps steps{&cluster};
  std::shared_ptr<const ReadPermit> permit;
};

TEST_F(StorePermitTest, SurvivesWritesAndIsGrantedAgainWhenItHasRunOut) {
  const auto first = permit;
  steps.Set(kLeft, "a", "2");
  Earn(kLeft, "a");
  EXPECT_EQ(permit, first);
  ASSERT_TRUE(cluster.RunUntil([&] { return !Holds(); }));
  Earn(kLeft, "a");
  EXPECT_NE(permit, first);
}

TEST_F(StorePermitTest, AReadThatOutlastsEveryLeaseIsAnsweredButEarnsNone) {
  ASSERT_TRUE(cluster.RunUntil([&] { return !Holds(); }));
  cluster.RunFor(2000);  // The first lease is long.
  cluster.iteration_ms = 500;
  const auto began = cluster.Now().boot;
  EXPECT_EQ(steps.Value(kLeft, "a"), "1");
  EXPECT_LT(cluster.Now().boot - began, std::chrono::milliseconds(100));
  EXPECT_FALSE(Holds());
}

TEST_F(StorePermitTest, IsEarnedByAScanAndKnowsTheVersionOfTheEngine) {
  ASSERT_TRUE(cluster.RunUntil([&] { return !Holds(); }));
  ASSERT_EQ(cluster.CallLeader(kLeft, kv::Operation::kScan, DefaultKey(""), "").outcome,
            Outcome::kOk);
  ASSERT_TRUE(Holds());
  const uint64_t before = permit->floor;
  steps.Set(kLeft, "a", "2");
  EXPECT_GT(permit->floor, before);
  EXPECT_EQ(permit->floor, permit->ceiling);
}

// Nodes send such reads to list the client leases, and while they drop a collection.
TEST_F(StorePermitTest, IsNotEarnedForAnotherCollectionByAReadWithoutAName) {
  const std::string start = CollectionPrefix(5);
  ASSERT_EQ(steps.Step(kLeft, kv::Operation::kSplit, SplitBody(start, kRight, 5)).outcome,
            Outcome::kOk);
  cluster.RunFor(100);
  permit = nullptr;
  ASSERT_EQ(cluster.CallLeader(kRight, kv::Operation::kScan, start, "").outcome, Outcome::kOk);
  ASSERT_EQ(cluster.CallLeader(kRight, kv::Operation::kGet, start + "k", GetBody("k")).outcome,
            Outcome::kOk);
  EXPECT_EQ(permit, nullptr);
  ASSERT_EQ(cluster.CallLeader(kRight, kv::Operation::kScan, start, "\x0a\x01x").outcome,
            Outcome::kOk);
  ASSERT_NE(permit, nullptr);
  EXPECT_EQ(permit->collection, "x");
}

TEST_F(StorePermitTest, IsRevokedBeforeTheReleaseLeaves) {
  int releases = 0;
  cluster.drop = [&](const consensus::Message& message) {
    if (std::holds_alternative<consensus::Release>(message.body)) {
      ++releases;
      EXPECT_TRUE(permit->revoked);
    }
    return false;
  };
  ASSERT_TRUE(steps.Lead(kLeft, cluster.Leader(kLeft) % 3 + 1));
  EXPECT_GT(releases, 0);
}

TEST_F(StorePermitTest, RunsOutBeforeOthersElectALeader) {
  const int old = cluster.Leader(kLeft);
  cluster.Isolate(old, true);
  ASSERT_TRUE(
      cluster.RunUntil([&] { return cluster.Leader(kLeft) != 0 && cluster.Leader(kLeft) != old; }));
  EXPECT_TRUE(permit->until.Load().EndedForHolder(cluster.Now()));
}

TEST_F(StorePermitTest, EndsWhenTheWallClockShowsAPause) {
  ClockReading paused = cluster.Now();
  paused.wall_us += 60'000;
  EXPECT_FALSE(permit->Holds(paused));
}

TEST_F(StorePermitTest, FollowsTheRenewalsOfTheLeaseForD) {
  ASSERT_TRUE(cluster.RunUntil([&] { return !permit->Holds(cluster.Now()); }));
  EXPECT_EQ(permit->until.Load().boot - permit->granted_at.boot, StoreOptions().lease_duration);
}

TEST_F(StorePermitTest, IsRevokedByASplitAndThenCoversOneHalf) {
  ASSERT_EQ(steps.Split(kLeft, "m", kRight).outcome, Outcome::kOk);
  EXPECT_TRUE(permit->revoked);
  Earn(kLeft, "a");
  EXPECT_EQ(permit->start + "|" + permit->end, "|m");
  Earn(kRight, "x");
  EXPECT_EQ(permit->start + "|" + permit->end, "m|");
}

TEST_F(StorePermitTest, IsRevokedByAFreeze) {
  ASSERT_EQ(steps.Split(kLeft, "m", kRight).outcome, Outcome::kOk);
  ASSERT_EQ(steps.Note(kLeft, kRight).outcome, Outcome::kOk);
  Earn(kRight, "x");
  ASSERT_EQ(steps.Freeze(kLeft, kRight).outcome, Outcome::kOk);
  EXPECT_TRUE(permit->revoked);
}

TEST_F(StorePermitTest, IsRevokedByADrop) {
  ASSERT_EQ(steps.Step(kLeft, kv::Operation::kDropRange, "").outcome, Outcome::kOk);
  EXPECT_TRUE(permit->revoked);
}

}  // namespace
}  // namespace rasputin::range
