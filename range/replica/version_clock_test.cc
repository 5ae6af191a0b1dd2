// Versions grow whatever the clocks do.

#include "range/replica/version_clock.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <vector>

#include "range/testing/listed_nodes.h"

namespace rasputin::range {
namespace {

using consensus::ClockReading;
using consensus::Instant;

ClockReading At(int64_t boot_ms, int64_t wall_ms) {
  ClockReading reading;
  reading.boot = Instant(std::chrono::milliseconds(boot_ms));
  reading.raw = reading.boot;
  reading.wall_us = wall_ms * 1000;
  return reading;
}

TEST(VersionClock, VersionHoldsWallMillisecondsAboveSixteenBits) {
  const VersionClock clock(At(0, 1'700'000'000'000));
  EXPECT_EQ(clock.Next(0) >> 16, 1'700'000'000'000u);
  EXPECT_EQ(clock.Next(0) & 0xffff, 0u);
}

TEST(VersionClock, IsAboveTheFloorWhenTheWallClockIsBehind) {
  const VersionClock clock(At(0, 1000));
  const uint64_t floor = uint64_t{5000} << 16;
  EXPECT_EQ(clock.Next(floor), floor + 1);
}

TEST(VersionClock, FollowsStepsUpToSixtySeconds) {
  VersionClock clock(At(0, 1'000'000));
  EXPECT_EQ(clock.Observe(At(10, 1'059'000)), 0);
  EXPECT_EQ(clock.Next(0) >> 16, 1'059'000u);
}

TEST(VersionClock, RefusesAndReportsALargerJumpOnce) {
  VersionClock clock(At(0, 1'000'000));
  EXPECT_EQ(clock.Observe(At(10, 2'000'010)), 1'000'000'000);
  EXPECT_EQ(clock.Next(0) >> 16, 1'000'010u);
  EXPECT_EQ(clock.Observe(At(20, 2'000'020)), 0);
  EXPECT_EQ(clock.Next(0) >> 16, 1'000'020u);
  EXPECT_EQ(clock.Observe(At(30, 1'000'030)), 0);
  EXPECT_LT(clock.Observe(At(40, 10)), 0);
}

// The following tests have peers. Only the local boot clock is used in them.

constexpr int64_t kNow = 1'700'000'000'000;
constexpr int64_t kYear = int64_t{365} * 24 * 3600 * 1000;
constexpr int64_t kHour = 3'600'000;

// Returns the time used when the local clock reads `own_ms` and the peers' read `peers_ms`.
int64_t Shown(int64_t own_ms, const std::vector<int64_t>& peers_ms) {
  VersionClock clock(At(0, own_ms));
  uint64_t store = 2;
  for (const int64_t peer_ms : peers_ms) {
    clock.OnPeer(consensus::StoreId(store++), Instant(), static_cast<uint64_t>(peer_ms * 1000));
  }
  clock.Observe(At(0, own_ms));
  return clock.wall_us() / 1000;
}

TEST(VersionClockAmongPeers, OneWrongClockOfThreeMovesNobody) {
  for (const int64_t wrong : {kNow + 10 * kYear, kNow - 2 * kHour}) {
    EXPECT_EQ(Shown(wrong, {kNow, kNow}), kNow);
    EXPECT_EQ(Shown(kNow, {wrong, kNow}), kNow);
  }
}

TEST(VersionClockAmongPeers, OfTwoThatDifferTheEarlierIsBelieved) {
  EXPECT_EQ(Shown(kNow + 10 * kYear, {kNow}), kNow);
  EXPECT_EQ(Shown(kNow, {kNow + 10 * kYear}), kNow);
  EXPECT_EQ(Shown(kNow, {kNow - kHour}), kNow - kHour);
}

TEST(VersionClockAmongPeers, FromTheFirstReadingOnAnOwnClockIsFollowedOnlyWithinASecond) {
  EXPECT_EQ(Shown(kNow + 1000, {kNow, kNow}), kNow + 1000);
  EXPECT_EQ(Shown(kNow + 1001, {kNow, kNow}), kNow);
  EXPECT_EQ(Shown(kNow - 1001, {kNow, kNow}), kNow);
}

TEST(VersionClockAmongPeers, APeerThatSaysNoUsableTimeIsIgnored) {
  VersionClock clock(At(0, kNow));
  clock.OnPeer(consensus::StoreId(2), Instant(), 0);
  clock.OnPeer(consensus::StoreId(2), Instant(), ~uint64_t{0});
  clock.OnPeer(consensus::StoreId(2), Instant(), (uint64_t{1} << 48) * 1000);
  clock.Observe(At(10, kNow + 10));
  EXPECT_EQ(clock.wall_us() / 1000, kNow + 10);
}

// The store starts with a clock that is two hours behind, and NTP steps it later.
TEST(VersionClockAmongPeers, AStepToTheRightTimeIsFollowed) {
  VersionClock clock(At(0, kNow - 2 * kHour));
  EXPECT_EQ(clock.Observe(At(10, kNow + 10)), 2 * kHour * 1000) << "nobody to ask yet";
  EXPECT_EQ(clock.wall_us() / 1000, kNow - 2 * kHour + 10);
  for (const uint64_t store : {2, 3}) {
    clock.OnPeer(consensus::StoreId(store), Instant(std::chrono::milliseconds(20)),
                 static_cast<uint64_t>(kNow + 20) * 1000);
  }
  EXPECT_EQ(clock.Observe(At(20, kNow + 20)), 0);
  EXPECT_EQ(clock.wall_us() / 1000, kNow + 20);
}

TEST(VersionClockAmongPeers, AllThreeSteppedOneAfterAnotherEndAtTheNewTime) {
  VersionClock clock(At(0, 1000));
  const auto hear = [&clock](uint64_t store, int64_t boot_ms, int64_t wall_ms) {
    clock.OnPeer(consensus::StoreId(store), Instant(std::chrono::milliseconds(boot_ms)),
                 static_cast<uint64_t>(wall_ms) * 1000);
  };
  hear(2, 0, 1000);
  hear(3, 0, 1000);
  EXPECT_GT(clock.Observe(At(1000, kNow)), 0) << "alone in its opinion: refused and reported";
  EXPECT_EQ(clock.wall_us() / 1000, 2000);
  hear(2, 2000, kNow + 1000);
  EXPECT_EQ(clock.Observe(At(3000, kNow + 2000)), 0);
  EXPECT_EQ(clock.wall_us() / 1000, kNow + 2000) << "two of three";
}

// The peers' readings predate the step of the local clock, and stay valid.
TEST(VersionClockAmongPeers, AStepOfTheOwnClockDoesNotMoveWhatIsKnownOfThePeers) {
  VersionClock clock(At(0, kNow));
  clock.OnPeer(consensus::StoreId(2), Instant(), static_cast<uint64_t>(kNow) * 1000);
  clock.OnPeer(consensus::StoreId(3), Instant(), static_cast<uint64_t>(kNow) * 1000);
  EXPECT_EQ(clock.Observe(At(1000, kNow + 1000 + kYear)), kYear * 1000);
  EXPECT_EQ(clock.Observe(At(2000, kNow + 2000 + kYear)), 0) << "reported once";
  EXPECT_EQ(clock.wall_us() / 1000, kNow + 2000);
  EXPECT_EQ(clock.Observe(At(3000, kNow + 3000)), 0);
  EXPECT_EQ(clock.Observe(At(4000, kNow + 4000 + kYear)), kYear * 1000) << "a new occasion";
}

TEST(VersionClock, TheLowerBitsHoldTheFractionOfTheMillisecond) {
  ClockReading now = At(0, kNow);
  now.wall_us += 250;
  EXPECT_EQ(VersionClock(now).Now(), (uint64_t{kNow} << 16) + 0x4000);
}

class WellKnownPeers : public testing::Test {
 protected:
  WellKnownPeers() { Hear(3000, 0); }

  // Lets time pass while two peers seem to be wrong by `error_ms`.
  void Hear(int64_t for_ms, int64_t error_ms) {
    for (const int64_t end = boot_ms + for_ms; boot_ms < end; boot_ms += 500) {
      const ClockReading peer = At(boot_ms, kNow + boot_ms + error_ms);
      for (const uint64_t store : {2, 3}) {
        clock.OnPeer(consensus::StoreId(store), peer.boot, static_cast<uint64_t>(peer.wall_us));
      }
    }
  }
  // Returns how wrong the versions are if the local clock is wrong by `error_ms`.
  int64_t ErrorWith(int64_t error_ms) {
    clock.Observe(At(boot_ms, kNow + boot_ms + error_ms));
    return clock.wall_us() / 1000 - kNow - boot_ms;
  }

  VersionClock clock{At(0, kNow)};
  int64_t boot_ms = 0;
};

TEST_F(WellKnownPeers, OutvoteAClockBeyondASecond) {
  EXPECT_EQ(ErrorWith(1000), 1000);
  EXPECT_EQ(ErrorWith(1001), 0);
  EXPECT_EQ(ErrorWith(-1000), -1000);
  EXPECT_EQ(ErrorWith(-1001), 0);
  EXPECT_EQ((clock.Limit() - clock.Now()) >> 16, 1000u);
}

TEST_F(WellKnownPeers, CountAgainstTheLocalClockOnlyIfTheySeemBehindForLong) {
  Hear(9000, -3000);
  EXPECT_EQ(ErrorWith(0), 0);
  EXPECT_EQ(ErrorWith(-3000), -3000) << "all three may have been set back";
  Hear(12'000, -3000);
  EXPECT_EQ(ErrorWith(0), -3000);
}

TEST_F(WellKnownPeers, AreNotTrustedDuringAndJustAfterASilence) {
  EXPECT_EQ(ErrorWith(0), 0);
  boot_ms += 30'000;
  EXPECT_EQ(ErrorWith(5000), 0) << "the agreed time goes on";
  Hear(500, -30'000);  // These readings waited in a socket.
  EXPECT_EQ(ErrorWith(0), 0);
  Hear(1500, 0);
  EXPECT_EQ(ErrorWith(5000), 0);
}

// The local store is number 1 and shares ranges with stores 2 and 3.
class Members : public testing::Test {
 protected:
  explicit Members(int64_t own_error_ms = 0, int64_t start_ms = 0)
      : own_error_ms(own_error_ms), clock(At(0, kNow + own_error_ms), start_ms * 1000) {
    clock.SetMembers({consensus::StoreId(2), consensus::StoreId(3)});
  }

  // Lets time pass while these stores are heard with these errors. Returns the error of the
  // versions that was furthest from 0 meanwhile.
  int64_t WorstError(int64_t for_ms, const std::map<uint64_t, int64_t>& errors_ms) {
    int64_t worst = 0;
    for (const int64_t end = boot_ms + for_ms; boot_ms < end; boot_ms += 100) {
      for (const auto& [store, error_ms] : errors_ms) {
        const ClockReading peer = At(boot_ms, kNow + boot_ms + error_ms);
        clock.OnPeer(consensus::StoreId(store), peer.boot, static_cast<uint64_t>(peer.wall_us));
      }
      clock.Observe(At(boot_ms, kNow + boot_ms + own_error_ms));
      const int64_t error = clock.wall_us() / 1000 - kNow - boot_ms;
      if (std::abs(error) > std::abs(worst)) worst = error;
    }
    return worst;
  }

  int64_t own_error_ms;
  VersionClock clock;
  int64_t boot_ms = 0;
};

TEST_F(Members, AMachineHasOneVoteHoweverOftenAndQuicklyItsStoreIsReplaced) {
  uint64_t store = 3;
  for (const int64_t error_ms : {kYear, -kYear}) {
    for (const int64_t life_ms : {10'000, 10'000, 10'000, 1500, 1500, 1500, 200, 200, 200})
      EXPECT_EQ(WorstError(life_ms, {{2, 0}, {store++, error_ms}}), 0) << "store " << store;
  }
}

TEST_F(Members, AClockThatIsFiftySecondsOffIsNotFollowedWhileAStoreIsAway) {
  for (const int64_t error_ms : {50'000, -50'000}) {
    own_error_ms = 0;
    WorstError(25'000, {{2, 0}, {3, 0}});
    EXPECT_EQ(WorstError(25'000, {{2, error_ms}}), 0);
    WorstError(25'000, {{2, 0}, {3, 0}});
    own_error_ms = error_ms;
    EXPECT_EQ(WorstError(25'000, {{2, 0}}), 0);
    EXPECT_EQ(WorstError(25'000, {}), 0);
  }
}

TEST_F(Members, TwoOfFiveThatHearOnlyEachOtherDoNotJump) {
  clock.SetMembers(
      {consensus::StoreId(2), consensus::StoreId(3), consensus::StoreId(4), consensus::StoreId(5)});
  WorstError(3000, {{2, 0}, {3, 0}, {4, 0}, {5, 0}});
  own_error_ms = kYear;
  EXPECT_EQ(WorstError(20'000, {{2, kYear}}), 0);
  EXPECT_EQ(clock.UnconfirmedJumpUs(), kYear * 1000);
  EXPECT_EQ(clock.LoneJumpMs(), 0u);
  EXPECT_EQ(WorstError(3000, {{2, kYear}, {3, kYear}}), kYear) << "three of five";
  EXPECT_EQ(clock.UnconfirmedJumpUs(), 0);
  EXPECT_TRUE(clock.IsConfirmed());
}

// [T-99]
class SkewedMembers : public Members {
 protected:
  // Like WorstError, but returns the error of the last version, to the nearest millisecond.
  int64_t VersionError(int64_t for_ms, const std::map<uint64_t, int64_t>& errors_ms) {
    WorstError(for_ms, errors_ms);
    return static_cast<int64_t>((clock.Now() + 0x8000) >> 16) - kNow - (boot_ms - 100);
  }
};

TEST_F(SkewedMembers, VersionsFollowTheFastestClockWithinASecondOfTheMedian) {
  EXPECT_EQ(VersionError(3000, {{2, 0}, {3, -200}}), 0);
  EXPECT_EQ(VersionError(100, {{2, 0}, {3, 200}}), 200);
  EXPECT_EQ(VersionError(100, {{2, 0}, {3, 1000}}), 1000);
  EXPECT_EQ(VersionError(100, {{2, 0}, {3, 1001}}), 0);
  EXPECT_EQ(VersionError(100, {{2, 300}, {3, kYear}}), 300);
}

TEST_F(SkewedMembers, ASlowStoreFollowsTheSameClockAndMayVoteAtItsTime) {
  own_error_ms = -900;
  EXPECT_EQ(VersionError(3000, {{2, 0}, {3, 900}}), 900);
  EXPECT_EQ((clock.Limit() - clock.Now()) >> 16, 1000u);
  EXPECT_TRUE(clock.IsConfirmed());
  EXPECT_EQ(VersionError(500, {{2, -300}, {3, 900}}), 900) << "the median's readings are late";
}

TEST_F(SkewedMembers, OfTwoNodesTheFasterIsFollowedOnlyWithinASecond) {
  clock.SetMembers({consensus::StoreId(2)});
  EXPECT_EQ(VersionError(3000, {{2, 200}}), 200);
  EXPECT_EQ(VersionError(3000, {{2, 1200}}), 0);
}

TEST_F(SkewedMembers, LateReadingsCountOnlyAfterTwoSeconds) {
  VersionError(3000, {{2, 0}, {3, 200}});
  EXPECT_EQ(VersionError(500, {{2, 0}, {3, 150}}), 200);
  EXPECT_EQ(VersionError(1300, {{2, 0}, {3, 150}}), 199) << "the clock may have been slowed";
  EXPECT_EQ(VersionError(300, {{2, 0}, {3, 150}}), 150);
}

TEST_F(SkewedMembers, TheLeadEndsWithItsClockAndMovesNoVote) {
  EXPECT_EQ(VersionError(30'000, {{2, 0}, {3, 900}}), 900);
  EXPECT_EQ(WorstError(4000, {{2, 0}}), 0);
  EXPECT_EQ(VersionError(1100, {{2, 0}}), 0);
}

TEST_F(SkewedMembers, AStoreWithoutACommonRangeIsFollowedToo) {
  EXPECT_EQ(VersionError(3000, {{2, 0}, {3, 0}, {4, 200}}), 200);
}

// [T-80] The local node has the stores 1, 4 and 5, and another one the stores 2, 6 and 7.
class MembersOnNodes : public Members {
 protected:
  explicit MembersOnNodes(int64_t own_error_ms = 0) : Members(own_error_ms) {
    List({{1, 4, 5}, {2, 6, 7}, {3}});
  }
  void List(const std::vector<std::vector<uint64_t>>& nodes) {
    clock.SetSiblings(Siblings(consensus::StoreId(1), ListNodes(nodes)));
  }
};

TEST_F(MembersOnNodes, ThreeStoresWithOneWrongClockAreNoMajority) {
  WorstError(3000, {{2, 0}, {3, 0}, {4, 0}, {5, 0}, {6, 0}, {7, 0}});
  EXPECT_EQ(WorstError(25'000, {{2, kYear}, {6, kYear}, {7, kYear}, {3, 0}}), 0);
  WorstError(25'000, {{2, 0}, {3, 0}});
  own_error_ms = kYear;
  EXPECT_EQ(WorstError(25'000, {{4, kYear}, {5, kYear}, {2, 0}, {3, 0}}), 0);
  EXPECT_FALSE(clock.IsConfirmed());
}

TEST_F(MembersOnNodes, TwoOfThreeNodesAreAMajorityAgainstMoreStores) {
  List({{1}, {2, 6, 7}, {3}});
  WorstError(3000, {{2, 0}, {3, 0}, {6, 0}, {7, 0}});
  own_error_ms = kYear;
  EXPECT_EQ(WorstError(3000, {{2, 0}, {3, kYear}, {6, 0}, {7, 0}}), kYear);
  EXPECT_TRUE(clock.IsConfirmed());
}

TEST_F(MembersOnNodes, StoresThatAreNotListedYetDoNotVote) {
  WorstError(3000, {{2, 0}, {3, 0}});
  const std::map<uint64_t, int64_t> errors = {{2, 0}, {3, kYear}, {8, kYear}, {9, kYear}};
  EXPECT_EQ(WorstError(5000, errors), 0);
  List({{1, 4, 5}, {2, 6, 7}, {3, 8, 9}});
  EXPECT_EQ(WorstError(5000, errors), 0);
}

TEST_F(MembersOnNodes, TheStoresOfALoneNodeDoNotConfirmADateToEachOther) {
  List({{1, 2}});
  WorstError(3000, {{2, 0}, {3, 0}});
  List({{1, 2, 3}});
  own_error_ms = kYear;
  EXPECT_EQ(WorstError(20'000, {{2, kYear}, {3, kYear}}), 0);
  EXPECT_EQ(clock.LoneJumpMs(), uint64_t{kYear});
}

struct NodeStartedAhead : MembersOnNodes {
  NodeStartedAhead() : MembersOnNodes(kYear) {}
};

TEST_F(NodeStartedAhead, AnyOtherClockHoldsItBackWhetherListedOrNot) {
  EXPECT_EQ(WorstError(3000, {{4, kYear}, {8, kYear}, {9, 0}}), 0);
  EXPECT_EQ(WorstError(10'000, {{4, kYear}, {8, kYear}, {3, 0}}), 0);
}

struct StartedAhead : Members {
  StartedAhead() : Members(50'000) {}
};

TEST_F(StartedAhead, AnAbsentStoreDoesNotBackTheLocalClock) {
  EXPECT_EQ(WorstError(20'000, {{2, 0}}), 0);
  EXPECT_FALSE(clock.IsConfirmed());
}

struct StartedAfterAYear : Members {
  StartedAfterAYear() : Members(kYear, /*start_ms=*/kNow) {}
};

TEST_F(StartedAfterAYear, TheRecordedTimeGoesOnUntilMostClocksConfirmTheJump) {
  EXPECT_EQ(WorstError(20'000, {}), 0);
  EXPECT_EQ(clock.UnconfirmedJumpUs(), kYear * 1000);
  EXPECT_EQ(WorstError(20'000, {{2, 0}}), 0);
  EXPECT_EQ(WorstError(2000, {{2, 0}, {3, kYear}}), kYear);
}

}  // namespace
}  // namespace rasputin::range
