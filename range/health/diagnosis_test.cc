// Tests the verdicts on a store with two peers.

#include "range/health/diagnosis.h"

#include <gtest/gtest.h>

#include "range/testing/listed_nodes.h"

namespace rasputin::range {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class DiagnosisTest : public testing::Test {
 protected:
  Fitness After(consensus::Duration time) {
    for (const auto end = now_ + time; now_ < end; now_ += milliseconds(100)) {
      diagnosis_.Update(now_, symptoms_, &health_);
    }
    return health_.own.fitness;
  }

  consensus::Instant now_{seconds(1)};
  Siblings siblings_;
  Diagnosis diagnosis_{seconds(2), &siblings_};
  Symptoms symptoms_;
  Condition& one_ = symptoms_.peers[consensus::StoreId(2)];
  Condition& other_ = symptoms_.peers[consensus::StoreId(3)];
  Health health_;
};

TEST_F(DiagnosisTest, ASlowDiskIsSickOnlyBesideFastOnes) {
  symptoms_.own.sync = one_.sync = milliseconds(400);
  EXPECT_EQ(After(seconds(10)), Fitness::kWell);
  one_.sync = milliseconds(3);
  EXPECT_EQ(After(seconds(3)), Fitness::kSlow);
  EXPECT_EQ(health_.symptom, "a write to its disk takes 400 ms, against 3 ms at its peers");
  EXPECT_TRUE(health_.is_outlier);
}

TEST_F(DiagnosisTest, ASecondOfThreeDoesNotStepAsideForTheSameReason) {
  symptoms_.own.sync = milliseconds(400);
  one_ = {Fitness::kRecovering, Sickness::kSlowDisk};
  EXPECT_EQ(After(seconds(10)), Fitness::kWell);
  one_ = {Fitness::kUnable, Sickness::kDiskFull};
  EXPECT_EQ(After(seconds(3)), Fitness::kSlow);
  EXPECT_FALSE(health_.is_outlier) << "clients would be left with one node";
}

TEST_F(DiagnosisTest, ANodeCountsOnceAndSiblingsAreNoMeasure) {
  siblings_ = Siblings(consensus::StoreId(1), ListNodes({{1, 4, 5}, {2, 6, 7}, {3}}));
  const auto set_sync = [this](std::initializer_list<uint64_t> stores, int ms) {
    for (const uint64_t id : stores)
      symptoms_.peers[consensus::StoreId(id)].sync = milliseconds(ms);
  };
  symptoms_.own.sync = other_.sync = milliseconds(400);
  set_sync({2, 6, 7}, 3);
  EXPECT_EQ(After(seconds(10)), Fitness::kWell) << "two of three nodes are slow";
  other_.sync = milliseconds(3);
  for (const uint64_t sibling : {4, 5}) {
    symptoms_.peers[consensus::StoreId(sibling)] = {Fitness::kSlow, Sickness::kSlowDisk};
  }
  EXPECT_EQ(After(seconds(3)), Fitness::kSlow) << "all stores on the slow disk step aside";
  EXPECT_TRUE(health_.is_outlier);
  other_ = {Fitness::kUnable, Sickness::kDiskFull};
  EXPECT_EQ(After(seconds(1)), Fitness::kSlow);
  EXPECT_FALSE(health_.is_outlier) << "the three sound stores are one node";
}

TEST_F(DiagnosisTest, FullLinksExplainQueuesButNotLostPackets) {
  symptoms_.fills_links = true;
  symptoms_.own.jitter = milliseconds(80);
  EXPECT_EQ(After(seconds(10)), Fitness::kWell);
  symptoms_.own.jitter = milliseconds(200);
  EXPECT_EQ(After(seconds(3)), Fitness::kSlow);
}

TEST_F(DiagnosisTest, ABusyStoreMayPauseButNotLosePackets) {
  symptoms_.own.jitter = symptoms_.timer_jitter = milliseconds(80);
  symptoms_.cores = 0.5;
  EXPECT_EQ(After(seconds(10)), Fitness::kWell);
  symptoms_.timer_jitter = {};
  EXPECT_EQ(After(seconds(3)), Fitness::kSlow);
  EXPECT_EQ(health_.own.sickness, Sickness::kBadNetwork);
  symptoms_.own.jitter = milliseconds(20);
  EXPECT_EQ(After(seconds(10)), Fitness::kSlow);
  symptoms_.own.jitter = milliseconds(10);
  EXPECT_EQ(After(seconds(10)), Fitness::kRecovering);
}

TEST_F(DiagnosisTest, EnginesThatFallBehindInTurnAreEqual) {
  for (int round = 0; round < 10; ++round) {
    one_.pressure = other_.pressure = round % 2 == 0 ? 0.7 : 0;
    symptoms_.own.pressure = 0.7 - one_.pressure;
    EXPECT_EQ(After(seconds(40)), Fitness::kWell);
  }
  EXPECT_TRUE(health_.is_backlogged);
  EXPECT_EQ(After(seconds(120)), Fitness::kSlow);
}

TEST_F(DiagnosisTest, AnEngineNearItsStopIsComparedWithThePeersAsTheyAreNow) {
  symptoms_.own.pressure = 0.82;
  one_.pressure = 0.7;
  EXPECT_EQ(After(seconds(10)), Fitness::kWell);
  one_.pressure = 0;
  EXPECT_EQ(After(seconds(3)), Fitness::kSlow);
  EXPECT_EQ(health_.own.sickness, Sickness::kEngineBehind);
}

TEST_F(DiagnosisTest, AStallCountsSoonerIfThePeersKeepUp) {
  symptoms_.is_stalled = true;
  one_.pressure = 0.7;
  EXPECT_EQ(After(milliseconds(1900)), Fitness::kWell);
  symptoms_.is_stalled = false;
  one_.pressure = 0.5;
  EXPECT_EQ(After(seconds(1)), Fitness::kWell);
  symptoms_.is_stalled = true;
  EXPECT_EQ(After(milliseconds(600)), Fitness::kWell);
  EXPECT_EQ(After(milliseconds(200)), Fitness::kUnable);
}

TEST_F(DiagnosisTest, EachRelapseDoublesTheRecovery) {
  for (const int factor : {1, 2, 4}) {
    symptoms_.is_stalled = true;
    EXPECT_EQ(After(seconds(3)), Fitness::kUnable);
    symptoms_.is_stalled = false;
    EXPECT_EQ(After(factor * Diagnosis::kRecoveryMin), Fitness::kRecovering);
    EXPECT_EQ(After(Diagnosis::kSickFor), Fitness::kWell);
  }
}

}  // namespace
}  // namespace rasputin::range
