// The scenarios of consensus/README.md that one group shows: partial partitions, gray leaders,
// pauses.
//
// Virtual time; each runs over several seeds. "0 changes" means that no election took place at all.

#include <algorithm>
#include <vector>

#include "absl/strings/str_join.h"
#include "consensus/core/testing/core_cluster.h"
#include "consensus/core/testing/scenario.h"
#include "gtest/gtest.h"

namespace rasputin::consensus {
namespace {

using std::chrono::milliseconds;

constexpr Duration kD = Scenario::kD;
constexpr uint64_t kSeeds = 20;

class Scenario3 : public Scenario {
 public:
  explicit Scenario3(uint64_t seed) : Scenario(seed, 3) {}
  int Follower(int n) const { return (leader + n) % 3; }
};

// 19 of 20 are at most `limit`, all at most twice that.
void ExpectP95(std::vector<Duration> times, Duration limit) {
  std::sort(times.begin(), times.end());
  EXPECT_LE(times[times.size() * 95 / 100 - 1], limit);
  EXPECT_LE(times.back(), 2 * limit);
}

TEST(Scenario, LeaderFollowerCutChangesNoLeader) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.CutBoth(s.leader, s.Follower(1));
    EXPECT_GT(s.Work(15 * kD), 500u);
    s.cluster.HealAll();
    s.Work(3 * kD);
    EXPECT_EQ(s.Changes(), 0u) << "seed " << seed;
  }
}

TEST(Scenario, ChainChangesNoLeader) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario3 s(seed);
    s.cluster.CutBoth(s.leader, s.Follower(1));
    EXPECT_GT(s.Work(15 * kD), 500u);
    EXPECT_EQ(s.Changes(), 0u) << "seed " << seed;
  }
}

TEST(Scenario, QuorumLossGivesLeadershipToTheOneWhoReachesAll) {
  std::vector<Duration> times;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    const int c = s.Follower(1);
    LoseQuorum(&s, c);
    times.push_back(s.UntilAnotherLeads(10 * kD));
    EXPECT_EQ(s.cluster.Leader(), c) << "seed " << seed;
    const uint64_t changes = s.Changes();
    EXPECT_GT(s.Work(10 * kD), 200u);
    EXPECT_EQ(s.Changes(), changes) << "and stays, seed " << seed;
  }
  ExpectP95(times, 2 * kD);
}

TEST(Scenario, ConstrainedElectionIsWonByCatchUp) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    EXPECT_TRUE(ConstrainedElection(seed)) << "seed " << seed;
  }
}

TEST(Scenario, OneWayLinksCauseNoChurn) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    for (const bool hears : {false, true}) {
      Scenario s(seed);
      if (hears) {
        s.cluster.Cut(s.Follower(1), s.leader);
      } else {
        s.cluster.Cut(s.leader, s.Follower(1));
      }
      EXPECT_GT(s.Work(10 * kD), 300u);
      EXPECT_EQ(s.Changes(), 0u) << "seed " << seed;
    }
  }
}

TEST(Scenario, FlappingLinkChangesNoLeader) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    for (int i = 0; i < 20; ++i) {
      s.cluster.CutBoth(s.leader, s.Follower(1));
      s.Work(kD / 3);
      s.cluster.HealAll();
      s.Work(kD / 3);
    }
    EXPECT_EQ(s.Changes(), 0u) << "seed " << seed;
  }
}

TEST(Scenario, IsolatedLeaderIsReplacedAndNeverTwoServe) {
  std::vector<Duration> times;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.Isolate(s.leader);
    times.push_back(s.UntilAnotherLeads(10 * kD));
  }
  ExpectP95(times, 2 * kD);
}

TEST(Scenario, ReplicaIsolatedForLongComesBackWithoutAChange) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.Isolate(s.Follower(1));
    s.Work(20 * kD);
    s.cluster.HealAll();
    s.Work(5 * kD);
    EXPECT_EQ(s.Changes(), 0u) << "seed " << seed;
    EXPECT_EQ(s.cluster.core(s.Follower(1)).last_index(), s.cluster.core(s.leader).last_index());
  }
}

// [H-12] "0 leader changes, no read outage": looked at every 2 ms.
TEST(Scenario, StrandedTermCostsNeitherTheLeaderNorARead) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario3 s(seed);
    const int stranded = s.Follower(1);
    s.cluster.Isolate(stranded);
    s.Work(2 * kD);
    ASSERT_TRUE(s.cluster.RaiseTermAlone(stranded, 5)) << "seed " << seed;
    s.cluster.HealAll();
    for (int i = 0; i < 3000; ++i) {
      if (i % 10 == 0) s.cluster.Propose(s.leader);
      s.cluster.RunFor(milliseconds(2));
      ASSERT_EQ(s.cluster.Leader(), s.leader) << "seed " << seed << ", step " << i;
    }
    EXPECT_EQ(s.Changes(), 1u) << "one campaign, seed " << seed;
    EXPECT_EQ(s.cluster.counts().reelections, 1u) << "and it kept the lease, seed " << seed;
    s.cluster.RunFor(kD);
    EXPECT_EQ(s.cluster.core(stranded).last_index(), s.cluster.core(s.leader).last_index());
    EXPECT_EQ(s.cluster.core(stranded).hard_state().bound_leader, s.cluster.core(s.leader).self());
  }
}

TEST(Scenario, PausedLeaderServesNotOneStaleRead) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.Pause(s.leader, 10 * kD);
    EXPECT_GT(s.Work(12 * kD), 200u);  // The first read after the resume is checked in Pause().
    EXPECT_GT(s.Changes(), 0u);
  }
}

TEST(Scenario, DeafLeaderIsReplaced) {
  std::vector<Duration> times;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    for (int i = 1; i <= 4; ++i) s.cluster.Cut(s.Follower(i), s.leader);
    times.push_back(s.UntilAnotherLeads(10 * kD));
  }
  ExpectP95(times, 2 * kD);
}

TEST(Scenario, MuteLeaderIsReplaced) {
  std::vector<Duration> times;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    for (int i = 1; i <= 4; ++i) s.cluster.Cut(s.leader, s.Follower(i));
    times.push_back(s.UntilAnotherLeads(10 * kD));
  }
  ExpectP95(times, 2 * kD);
}

TEST(Scenario, LeaderWithAStalledDiskIsReplaced) {
  std::vector<Duration> times;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.StallDisk(s.leader, true);
    times.push_back(s.UntilAnotherLeads(10 * kD));
  }
  ExpectP95(times, 2 * kD);
}

TEST(Scenario, HandoverToAChosenTargetTakesNoLeaseTime) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario3 s(seed);
    const int target = s.Follower(2);
    s.Work(kD);
    s.cluster.Transfer(s.leader, target);
    EXPECT_LE(s.UntilAnotherLeads(5 * kD), kD / 4) << "seed " << seed;
    EXPECT_EQ(s.cluster.Leader(), target) << "seed " << seed;
  }
}

TEST(Scenario, IdleGroupSendsNothing) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.Work(kD);
    s.cluster.RunFor(kD);
    const uint64_t before = s.cluster.counts().group_messages;
    s.cluster.RunFor(50 * kD);
    EXPECT_EQ(s.cluster.counts().group_messages, before) << "seed " << seed;
    EXPECT_EQ(s.Changes(), 0u);
  }
}

TEST(Scenario, IdleGroupWithADeadMemberFallsSilent) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.Crash(s.Follower(1));
    s.Work(kD);
    s.cluster.RunFor(10 * kD);
    const uint64_t before = s.cluster.counts().group_messages;
    s.cluster.RunFor(50 * kD);
    EXPECT_EQ(s.cluster.counts().group_messages, before) << "seed " << seed;
    s.cluster.Restart(s.Follower(1));
    s.cluster.RunFor(5 * kD);
    EXPECT_EQ(s.cluster.core(s.Follower(1)).last_index(), s.cluster.core(s.leader).last_index());
    EXPECT_EQ(s.Changes(), 0u);
  }
}

// Whether some replica has two-way links to a majority of five.
bool HasCentre(const std::vector<std::vector<bool>>& cut) {
  for (int i = 0; i < 5; ++i) {
    int two_way = 1;
    for (int j = 0; j < 5; ++j) two_way += j != i && !cut[i][j] && !cut[j][i] ? 1 : 0;
    if (two_way >= 3) return true;
  }
  return false;
}

TEST(Scenario, LiveInEveryTopologyWithATwoWayMajority) {
  int topologies = 0;
  for (uint64_t seed = 1; topologies < 150; ++seed) {
    Scenario s(seed);
    CoreCluster& cluster = s.cluster;
    std::vector<std::vector<bool>> cut(5, std::vector<bool>(5, false));
    const uint64_t share = 30 + cluster.Random(41);
    for (int i = 0; i < 5; ++i) {
      for (int j = 0; j < i; ++j) {
        if (cluster.Random(100) >= share) continue;
        const bool one_way = cluster.Random(100) < 40;
        const bool forward = cluster.Random(2) == 0;
        cut[i][j] = !one_way || forward;
        cut[j][i] = !one_way || !forward;
      }
    }
    if (!HasCentre(cut)) continue;
    ++topologies;
    for (int i = 0; i < 5; ++i) {
      for (int j = 0; j < 5; ++j) {
        if (cut[i][j]) cluster.Cut(i, j);
      }
    }
    s.Work(4 * kD);
    const uint64_t settled = cluster.counts().elections;
    for (int i = 0; i < 3; ++i) EXPECT_GT(s.Work(kD), 0u) << "not live: seed " << seed;
    s.Work(5 * kD);
    EXPECT_EQ(cluster.counts().elections, settled) << "churn: seed " << seed;
  }
}

TEST(Scenario, AbdicatedLeaderIsReplacedLongBeforeItsPromisesEnd) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario s(seed);
    s.cluster.AbdicateLeader(s.leader);
    const Duration start = s.cluster.now();
    EXPECT_TRUE(s.cluster.RunUntil(10 * kD, [&] { return s.cluster.Leader() >= 0; }));
    EXPECT_LT(s.cluster.now() - start, kD) << "seed " << seed;
  }
}

// Round trips of 1.5 and 3 times the retry interval (D/10): no first attempt has its answers in
// time.
TEST(Scenario, AGroupWhoseRoundTripsAreLongerThanAnAttemptStillElects) {
  for (const Duration one_way : {kD * 3 / 40, kD * 3 / 20}) {
    for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
      ClusterOptions options = Scenario::Options(seed, 3);
      options.delay_min = one_way;
      CoreCluster cluster(options);
      EXPECT_TRUE(cluster.RunUntil(10 * kD, [&] { return cluster.Leader() >= 0; }))
          << "seed " << seed << ", one way in " << one_way.count() << " ns";
      EXPECT_EQ(absl::StrJoin(cluster.violations(), "\n"), "");
    }
  }
}

// What a member held before it was cut off is not sent to it again, though a leader elected
// meanwhile has asked it in vain for long.
TEST(Scenario, AMemberThatComesBackIsSentOnlyWhatItMissed) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Scenario3 s(seed);
    s.Work(2 * kD);
    const int lost = s.Follower(2);
    s.cluster.Isolate(lost);
    ASSERT_TRUE(s.cluster.Transfer(s.leader, s.Follower(1)));
    ASSERT_LT(s.UntilAnotherLeads(kD), kD);
    s.Work(3 * kD);
    const Index held = s.cluster.core(lost).last_index();
    ASSERT_GT(held, Index(20));
    uint64_t again = 0;
    s.cluster.drop = [&](const Message& m) {
      const auto* append = std::get_if<AppendRequest>(&m.body);
      if (append == nullptr || m.to != s.cluster.core(lost).self()) return false;
      again += static_cast<uint64_t>(
          std::count_if(append->entries.begin(), append->entries.end(),
                        [held](const Entry& entry) { return entry.index <= held; }));
      return false;
    };
    s.cluster.HealAll();
    s.Work(2 * kD);
    EXPECT_GT(s.cluster.core(lost).last_index(), held) << "seed " << seed;
    EXPECT_EQ(again, 0u) << "seed " << seed;
  }
}

}  // namespace
}  // namespace rasputin::consensus
