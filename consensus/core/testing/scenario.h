// The starting point of a scenario test: a cluster of cores that has elected a leader.
//
// The destructor fails the current test if the cluster saw a violation. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_SCENARIO_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_SCENARIO_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "absl/strings/str_join.h"
#include "consensus/core/testing/core_cluster.h"
#include "gtest/gtest.h"

namespace rasputin::consensus {

class Scenario {
 public:
  static constexpr Duration kD = std::chrono::seconds(2);  // The lease duration.

  explicit Scenario(uint64_t seed, int replicas = 5) : cluster(Options(seed, replicas)) {
    EXPECT_TRUE(cluster.RunUntil(5 * kD, [this] { return cluster.Leader() >= 0; }));
    cluster.RunFor(kD);
    leader = cluster.Leader();
    EXPECT_GE(leader, 0) << "seed " << seed;
    elections = cluster.counts().elections;
  }
  ~Scenario() {
    cluster.CheckLogs();
    EXPECT_EQ(absl::StrJoin(cluster.violations(), "\n"), "");
  }

  static ClusterOptions Options(uint64_t seed, int replicas) {
    ClusterOptions options;
    options.seed = seed;
    options.replicas = replicas;
    return options;
  }

  // Returns the n-th follower of the first leader, counting from 1.
  int Follower(int n) const { return (leader + n) % static_cast<int>(count()); }
  size_t count() const { return cluster.up(4) ? 5 : 3; }
  uint64_t Changes() const { return cluster.counts().elections - elections; }

  // Proposes at the current leader for `duration`. Returns the number of acknowledged writes.
  uint64_t Work(Duration duration) {
    const uint64_t before = cluster.counts().acknowledged;
    for (Duration end = cluster.now() + duration; cluster.now() < end;) {
      if (const int at = cluster.Leader(); at >= 0) {
        cluster.Propose(at);
        cluster.TryRead(at);
      }
      cluster.RunFor(std::chrono::milliseconds(50));
    }
    return cluster.counts().acknowledged - before;
  }
  // Runs until a replica other than the first leader serves. Returns the time taken, or `limit`.
  Duration UntilAnotherLeads(Duration limit) {
    const Duration start = cluster.now();
    cluster.RunUntil(limit, [this] {
      const int at = cluster.Leader();
      return at >= 0 && at != leader;
    });
    return cluster.now() - start;
  }

  CoreCluster cluster;
  int leader = -1;
  uint64_t elections = 0;
};

// Cuts every link that does not end at the follower `hub`, so that only `hub` reaches a quorum.
inline void LoseQuorum(Scenario* s, int hub) {
  for (int i = 1; i <= 4; ++i) {
    if (s->Follower(i) != hub) s->cluster.CutBoth(s->leader, s->Follower(i));
  }
  for (int i = 1; i <= 4; ++i) {
    for (int j = 1; j < i; ++j) {
      const int a = s->Follower(i);
      const int b = s->Follower(j);
      if (a != hub && b != hub) s->cluster.CutBoth(a, b);
    }
  }
}

// Cuts off the leader and leaves one follower that reaches a quorum but whose log is behind.
// Returns whether that follower takes over and commits writes.
inline bool ConstrainedElection(uint64_t seed) {
  constexpr Duration kD = Scenario::kD;
  Scenario s(seed, 5);
  const int hub = s.Follower(1);
  s.cluster.Isolate(hub);
  s.Work(kD / 2);
  s.cluster.HealAll();
  LoseQuorum(&s, hub);
  s.cluster.CutBoth(s.leader, hub);
  s.UntilAnotherLeads(10 * kD);
  return s.cluster.Leader() == hub && s.Work(5 * kD) > 50;
}

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_SCENARIO_H_
