// See election_runs.h.

#include "range/testing/election_runs.h"

#include <glog/logging.h>

#include "absl/strings/str_cat.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kFirstDataRange = 2;
constexpr int kQueuedRanges = 200;

TestClusterOptions WithFewCampaigns(uint64_t seed) {
  TestClusterOptions options;
  options.store.seed = seed;
  options.store.campaigns_max = 8;
  options.store.flush_bytes = 1;
  options.complete_flushes = true;
  return options;
}

void SplitOffQueuedRanges(TestCluster* cluster) {
  for (int i = kQueuedRanges; i > 0; --i) {
    const std::string key = absl::StrCat(CollectionPrefix(2), 1000 + i);
    const std::string body = SplitBody(key, 100 + static_cast<uint64_t>(i), 2);
    CHECK(cluster->CallLeader(kFirstDataRange, kv::Operation::kSplit, key, body).outcome ==
          Outcome::kOk);
  }
  cluster->RunFor(1000);
}

}  // namespace

std::string StartsAloneWithManyRanges(uint64_t seed) {
  TestCluster cluster(WithFewCampaigns(seed));
  SplitOffQueuedRanges(&cluster);
  for (int id = 1; id <= 3; ++id) cluster.Crash(id);
  cluster.Restart(1);
  int wakes = 0;
  cluster.before_turn = [&](int id) {
    if (cluster.store(id).NextDeadline() <= cluster.Now().boot) ++wakes;
  };
  cluster.RunFor(10'000);
  cluster.before_turn = nullptr;
  // Each range wakes once, to join the queue.
  if (wakes > 2 * kQueuedRanges)
    return absl::StrCat("Cost: a store that waits was woken ", wakes, " times in 5 D");
  cluster.Restart(2);
  cluster.Restart(3);
  const auto all_serve = [&] {
    size_t serving = 0;
    for (int id = 1; id <= 3; ++id)
      serving += cluster.store(id).CountReplicas(cluster.Now()).serving;
    return serving == kQueuedRanges + 2;
  };
  return cluster.RunUntil(all_serve, 8000) ? "" : "Liveness: a range has no leader after 4 D";
}

std::string FailsOverBesideDeadRanges(uint64_t seed) {
  constexpr int kLeader = 6;
  TestClusterOptions options = WithFewCampaigns(seed);
  options.members = 5;
  options.stores = kLeader;
  TestCluster cluster(options);
  SplitOffQueuedRanges(&cluster);
  CHECK(cluster.AddVoter(kFirstDataRange, kLeader));
  CHECK(cluster.SetVoters(kFirstDataRange, {1, 2, kLeader}));
  for (int id = 3; id <= 5; ++id) cluster.Crash(id);
  cluster.RunFor(10'000);
  if (const int leader = cluster.Leader(kFirstDataRange); leader != kLeader) {
    CHECK(cluster.store(leader)
              .TransferLease(cluster.Now(), RangeId(kFirstDataRange), StoreId(kLeader))
              .ok());
  }
  CHECK(cluster.RunUntil([&] { return cluster.Leader(kFirstDataRange) == kLeader; }));
  cluster.Crash(kLeader);
  cluster.RunFor(3000);
  return cluster.Leader(kFirstDataRange) != 0 ? "" : "Liveness: nobody leads after 1.5 D";
}

}  // namespace rasputin::range
