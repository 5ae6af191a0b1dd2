// Tests the rules [S-15] and [S-16] on one store, with the default D of 2 s.

#include <gtest/gtest.h>

#include "consensus/lease/testing/lease_rig.h"
#include "consensus/lease/timing.h"

namespace rasputin::consensus::lease {
namespace {

class FastFailover : public ::testing::Test {
 protected:
  static constexpr Epoch kEpoch{7};
  static constexpr Duration kShort = milliseconds(250);

  // The two stores support each other until the long leases of a start are over.
  FastFailover() {
    rig.SetPeers({kPeer});
    for (int round = 0; round < 25; ++round) Renew(kShort);
  }

  void Renew(Duration length) {
    rig.Pass(milliseconds(100));
    rig.Support(kPeer);
    EXPECT_TRUE(rig.AskedTwice(kPeer, kEpoch, length).supported);
  }
  void SetConnected(bool is_connected) { rig.leases->SetConnected(rig.now, kPeer, is_connected); }
  bool IsHeld() const { return !rig.table.HeldSupportFrom(kPeer).until.EndedForHolder(rig.now); }
  bool IsWithdrawn() const { return rig.table.LowestAccepted(kPeer) > kEpoch; }
  void ExpectWithdrawalAfter(Duration time) {
    rig.Pass(time - milliseconds(1));
    EXPECT_FALSE(IsWithdrawn());
    rig.Pass(milliseconds(1));
    EXPECT_TRUE(IsWithdrawn());
  }

  LeaseRig rig{{}, /*fast_failover=*/true};
};

TEST_F(FastFailover, ALeaseLapsesLongBeforeItIsGivenUp) {
  rig.Pass(kShort - milliseconds(1));
  EXPECT_TRUE(rig.Holds(kPeer));
  rig.Pass(milliseconds(1));
  EXPECT_FALSE(rig.Holds(kPeer));
  EXPECT_TRUE(IsHeld());
  EXPECT_EQ(rig.Count(EventType::kSupportLost), 0);
}

TEST_F(FastFailover, SilenceEndsTheSupportInBothDirections) {
  ExpectWithdrawalAfter(milliseconds(100 + 1100));
  EXPECT_FALSE(IsHeld());
}

TEST_F(FastFailover, TheEndOfAStreamWaitsForThePromise) {
  SetConnected(false);
  ExpectWithdrawalAfter(milliseconds(307));
}

TEST_F(FastFailover, ANewStreamBringsThePatienceBack) {
  SetConnected(false);
  rig.Pass(kShort - milliseconds(1));
  SetConnected(true);
  ExpectWithdrawalAfter(milliseconds(1201) - kShort);
}

TEST_F(FastFailover, ThePromiseToAnOlderVersionIsNotCutByAShortRequest) {
  Renew(Duration::zero());
  Renew(kShort);
  SetConnected(false);
  ExpectWithdrawalAfter(rig.P() - milliseconds(100));
}

TEST_F(FastFailover, APeerThatOnlyAnswersKeepsItsEpochForP) {
  rig.Pass(rig.D() / 2);
  rig.Support(kPeer);
  ExpectWithdrawalAfter(rig.P() - rig.D() / 2);
}

TEST_F(FastFailover, TheOwnPauseIsNoSilenceOfThePeer) {
  rig.Pass(milliseconds(100));
  rig.Skip(milliseconds(1300));
  rig.Pass(milliseconds(100));
  EXPECT_FALSE(IsWithdrawn());
}

TEST_F(FastFailover, ASmallJumpOfTheWallClockShortensTheLeaseWithoutAWarning) {
  rig.now.wall_us += 60'000;
  rig.Pass(kShort - milliseconds(60));
  EXPECT_FALSE(rig.Holds(kPeer));
  EXPECT_EQ(rig.Count(EventType::kClockSuspect), 0);
}

TEST(LeaseTiming, LeasesGrowWithTheRoundTripUpToD) {
  const Timing timing(milliseconds(2000), 0.01, /*fast_failover=*/true);
  EXPECT_EQ(timing.LeaseFor(milliseconds(150)), milliseconds(850));
  EXPECT_EQ(timing.LeaseFor(milliseconds(500)), milliseconds(2000));
  EXPECT_EQ(timing.PromiseFor(Duration::max()), milliseconds(2041));
}

}  // namespace
}  // namespace rasputin::consensus::lease
