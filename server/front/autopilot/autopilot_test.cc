// Tests automatic splits and merges, their limits and their reported reasons. The tests run over
// FakeCluster with made-up loads.

#include "server/front/autopilot/autopilot.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "api/route/full_key.h"
#include "api/route/router.h"
#include "gtest/gtest.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using range::RangeDescriptor;
using std::chrono::milliseconds;
using std::chrono::seconds;
using type::v1::DECISION_KIND_MERGE;
using type::v1::DECISION_KIND_SPLIT;
using type::v1::DECISION_OUTCOME_BEGUN;
using type::v1::DECISION_OUTCOME_DONE;
using type::v1::DECISION_OUTCOME_FAILED;
using type::v1::DECISION_OUTCOME_NOT_TAKEN;

std::string Full(const std::string& key) { return api::FullKey(2, key); }

FrontOptions WithAutopilot(uint32_t splits_max = 4, uint32_t merges_max = 1) {
  FrontOptions options;
  options.autopilot.enabled = true;
  options.autopilot.splits_max = splits_max;
  options.autopilot.merges_max = merges_max;
  return options;
}

// A range that is small, idle and old, and need not split.
range::RangeReview Quiet() {
  range::RangeReview review;
  review.load.set_size_bytes(1000);
  review.load.set_age_seconds(100'000);
  review.load.set_observed_seconds(300);
  review.thresholds.set_size_bytes(256 << 20);
  review.thresholds.set_requests_per_second(2500);
  review.thresholds.set_cpu_millicores(500);
  review.thresholds.set_read_bytes_per_second(30 << 20);
  review.thresholds.set_written_bytes_per_second(8 << 20);
  return review;
}

range::RangeReview Busy(const std::string& split_key) {
  range::RangeReview review = Quiet();
  review.split.split = !split_key.empty();
  review.split.split_key = split_key;
  review.split.reason = "3,100 requests/s for 10 s";
  return review;
}

admin::v1::DescribeRangeResponse Describe(FakeCluster* cluster, uint64_t range) {
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(range);
  const FakeCall call = cluster->Call(1, Rpc::kClusterDescribeRange, request);
  EXPECT_TRUE(call.ok()) << call.result->message;
  return call.Body<admin::v1::DescribeRangeResponse>();
}

std::vector<type::v1::DecisionOutcome> OutcomesOf(const admin::v1::DescribeRangeResponse& report,
                                                  type::v1::DecisionKind kind) {
  std::vector<type::v1::DecisionOutcome> outcomes;
  for (const auto& decision : report.decisions()) {
    if (decision.kind() == kind) outcomes.push_back(decision.outcome());
  }
  return outcomes;
}

// Splits range 2, lets store 2 lead the right half, and returns its id.
uint64_t SplitInTwo(FakeCluster* cluster) {
  admin::v1::SplitRangeRequest split;
  split.set_split_key("m");
  EXPECT_TRUE(cluster->Call(1, Rpc::kClusterSplitRange, split).ok());
  const uint64_t right = cluster->RangeOf(Full("m"))->range_id();
  cluster->SetLeader(right, 2);
  return right;
}

TEST(Autopilot, SplitsWhereTheDeciderSaysAndTellsWhy) {
  FakeCluster cluster(3, WithAutopilot());
  cluster.reviews[2] = Busy(Full("k"));
  cluster.Settle();
  cluster.reviews[2] = Quiet();
  cluster.Advance(milliseconds(1));
  EXPECT_EQ(cluster.RangeOf(Full("k"))->start_key(), Full("k"));
  EXPECT_EQ(cluster.InDirectory(Full("k")).range_id(), cluster.RangeOf(Full("k"))->range_id());
  const auto report = Describe(&cluster, 2);
  EXPECT_EQ(OutcomesOf(report, DECISION_KIND_SPLIT),
            (std::vector{DECISION_OUTCOME_DONE, DECISION_OUTCOME_BEGUN}));
  EXPECT_EQ(report.decisions(report.decisions_size() - 1).reason(), "3,100 requests/s for 10 s");
  EXPECT_EQ(report.decisions(0).store_id(), 1u);
  EXPECT_EQ(report.thresholds().requests_per_second(), 2500u);
  const auto child = Describe(&cluster, cluster.RangeOf(Full("k"))->range_id());
  ASSERT_EQ(child.decisions_size(), 1);
  EXPECT_EQ(child.decisions(0).reason(), "it was split off range 2: 3,100 requests/s for 10 s");
}

TEST(Autopilot, MakesAllCutsOfAVerdict) {
  FakeCluster cluster(3, WithAutopilot());
  cluster.reviews[2] = Busy(Full("k"));
  cluster.reviews[2].split.further_keys = {Full("m"), Full("p")};
  cluster.Settle();
  cluster.reviews[2] = Quiet();
  cluster.Advance(milliseconds(1));
  for (const char* key : {"k", "m", "p"}) {
    EXPECT_EQ(cluster.InDirectory(Full(key)).start_key(), Full(key));
  }
}

TEST(Autopilot, ReviewsAllRangesInASecondAFewAtATime) {
  FrontOptions options = WithAutopilot();
  options.autopilot.ranges_max = 1;
  FakeCluster cluster(3, options);
  const uint64_t right = SplitInTwo(&cluster);
  cluster.SetLeader(right, 1);
  cluster.reviews[2] = Busy("");
  cluster.reviews[right] = Busy("");
  cluster.Advance(seconds(1));
  EXPECT_TRUE(Describe(&cluster, right).decisions().empty());
  for (int i = 0; i < 5; ++i) cluster.Advance(milliseconds(2));
  EXPECT_EQ(Describe(&cluster, 2).decisions_size(), 1);
  EXPECT_EQ(Describe(&cluster, right).decisions_size(), 1);
}

TEST(Autopilot, DoesNothingIfItIsOff) {
  FakeCluster cluster;
  cluster.reviews[2] = Busy(Full("k"));
  for (int i = 0; i < 5; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 2u);
}

TEST(Autopilot, SaysWhyABusyRangeIsNotSplit) {
  FakeCluster cluster(3, WithAutopilot());
  cluster.reviews[2] = Busy("");
  for (int i = 0; i < 5; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 2u);
  EXPECT_EQ(OutcomesOf(Describe(&cluster, 2), DECISION_KIND_SPLIT),
            (std::vector{DECISION_OUTCOME_NOT_TAKEN}));
}

TEST(Autopilot, KeepsToTheNumberOfSplitsAtATime) {
  FakeCluster cluster(3, WithAutopilot(/*splits_max=*/1));
  const uint64_t right = SplitInTwo(&cluster);
  cluster.SetLeader(right, 1);
  // The first split's answer from the directory does not come.
  cluster.SetLeader(1, 3);
  cluster.held = {{3, 1}};
  cluster.reviews[2] = Busy(Full("c"));
  cluster.reviews[right] = Busy(Full("t"));
  cluster.Advance(seconds(1));
  cluster.Advance(milliseconds(1));
  EXPECT_LE(cluster.RangeCount(), 4u);
  cluster.held.clear();
  const auto waits = Describe(&cluster, right);
  ASSERT_EQ(waits.decisions_size(), 1);
  EXPECT_EQ(waits.decisions(0).outcome(), DECISION_OUTCOME_NOT_TAKEN);
  EXPECT_NE(waits.decisions(0).reason().find("it waits"), std::string::npos);
}

TEST(Autopilot, WhatWaitsIsSplitAsSoonAsAnotherSplitIsDone) {
  FakeCluster cluster(3, WithAutopilot(/*splits_max=*/1));
  const uint64_t right = SplitInTwo(&cluster);
  cluster.SetLeader(right, 1);
  cluster.reviews[2] = Busy(Full("c"));
  cluster.reviews[right] = Busy(Full("t"));
  cluster.Advance(seconds(1));
  cluster.reviews[2] = Quiet();
  cluster.Advance(milliseconds(1));
  EXPECT_EQ(cluster.RangeCount(), 4u);
  cluster.Advance(seconds(1));
  cluster.Advance(milliseconds(1));
  EXPECT_EQ(cluster.RangeOf(Full("t"))->start_key(), Full("t"));
}

// Otherwise the next attempt would come a minute later, and until then a full range takes no data.
TEST(Autopilot, AnAttemptLastsUntilTheNextOneMayBeMade) {
  FakeCluster cluster(3, WithAutopilot());
  cluster.intercept = [](StoreId, const range::Request& request) -> std::optional<range::Response> {
    if (request.operation != kv::Operation::kSplit) return std::nullopt;
    range::Response response;
    response.outcome = range::Outcome::kNotLeader;
    return response;
  };
  cluster.reviews[2] = Busy(Full("k"));
  cluster.Settle();
  cluster.reviews[2] = Quiet();
  for (int second = 0; second < 45; ++second) cluster.Advance(seconds(1));
  cluster.intercept = nullptr;
  for (int second = 0; second < 5; ++second) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeOf(Full("k"))->start_key(), Full("k"));
  EXPECT_EQ(OutcomesOf(Describe(&cluster, 2), DECISION_KIND_SPLIT),
            (std::vector{DECISION_OUTCOME_DONE, DECISION_OUTCOME_BEGUN}));
}

// The split has happened, only the directory does not answer.
TEST(Autopilot, ASplitThatTheDirectoryWasNotToldOfIsDone) {
  FakeCluster cluster(3, WithAutopilot());
  SplitInTwo(&cluster);  // The node has its block of ids.
  cluster.reviews[2] = Busy(Full("c"));
  bool silent = true;
  cluster.intercept = [&silent](StoreId,
                                const range::Request& request) -> std::optional<range::Response> {
    if (request.operation != kv::Operation::kMeta || !silent) return std::nullopt;
    range::Response response;
    response.outcome = range::Outcome::kNotLeader;
    return response;
  };
  cluster.Advance(seconds(1));
  cluster.reviews[2] = Quiet();
  for (int second = 0; second < 70; ++second) cluster.Advance(seconds(1));
  silent = false;
  cluster.Advance(seconds(1));
  EXPECT_EQ(OutcomesOf(Describe(&cluster, 2), DECISION_KIND_SPLIT).front(), DECISION_OUTCOME_DONE);
}

TEST(Autopilot, MergesQuietNeighboursWhoeverLeadsThem) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  for (int i = 0; i < 3; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 2u);
  EXPECT_EQ(cluster.RangeOf(Full("z"))->range_id(), 2u);
  EXPECT_EQ(OutcomesOf(Describe(&cluster, 2), DECISION_KIND_MERGE).front(), DECISION_OUTCOME_DONE);
  EXPECT_EQ(cluster.carried[2].age_seconds(), 100'000u) << "the next merge need not wait";
}

// The verdict applies to two ranges. If the right one has gone, the next is not absorbed instead.
TEST(Autopilot, WhatSomebodyElseHasMergedMeanwhileIsNotFollowedByOneMore) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  admin::v1::SplitRangeRequest split;
  split.set_split_key("t");
  ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, split).ok());
  const uint64_t next = cluster.RangeOf(Full("t"))->range_id();
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  cluster.reviews[next] = Quiet();
  cluster.reviews[next].load.set_peak_requests_per_second(2000);
  bool merged = false;
  // The other merge happens after the verdict, when the driver looks both ranges up.
  cluster.intercept = [&](StoreId,
                          const range::Request& request) -> std::optional<range::Response> {
    storage::v1::MetaQuery query;
    const bool looks = request.operation == kv::Operation::kMetaRead &&
                       query.ParseFromString(std::string(request.body)) && query.limit() == 2;
    if (!looks || merged) return std::nullopt;
    merged = true;
    cluster.MergeSilently(2);
    cluster.reviews.erase(right);
    storage::v1::MetaCommand command;
    *command.mutable_put_ranges()->add_ranges() = *cluster.RangeOf(Full("a"));
    cluster.ApplyToMeta(command);
    return std::nullopt;
  };
  for (int i = 0; i < 20 && !merged; ++i) cluster.Advance(milliseconds(100));
  for (int i = 0; i < 3; ++i) cluster.Advance(milliseconds(100));
  EXPECT_TRUE(merged);
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kMergeBegin), 0u);
  EXPECT_EQ(cluster.RangeOf(Full("z"))->range_id(), next);
  EXPECT_EQ(cluster.carried[2].age_seconds(), 100'000u);
  const auto report = Describe(&cluster, 2);
  EXPECT_EQ(report.range().replicas_size(), 3) << "what was learned of the absorbed range's place";
  // The review that follows the merge finds the next neighbour too busy.
  EXPECT_EQ(OutcomesOf(report, DECISION_KIND_MERGE),
            (std::vector{type::v1::DECISION_OUTCOME_NOT_TAKEN, DECISION_OUTCOME_DONE,
                         DECISION_OUTCOME_BEGUN}));
}

TEST(Autopilot, ABusyNeighbourIsNotAbsorbed) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  cluster.reviews[right].load.set_peak_requests_per_second(2000);
  for (int i = 0; i < 3; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 3u);
  const auto report = Describe(&cluster, 2);
  ASSERT_EQ(report.decisions_size(), 1);
  EXPECT_EQ(report.decisions(0).outcome(), DECISION_OUTCOME_NOT_TAKEN);
  EXPECT_NE(report.decisions(0).reason().find("requests/s"), std::string::npos);
}

TEST(Autopilot, SaysWhyARangeIsNotMergedThoughNobodyHasLookedAtIt) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.SetLeader(right, 1);
  cluster.reviews[2] = Quiet();
  cluster.reviews[2].load.set_size_bytes(200 << 20);
  const auto report = Describe(&cluster, 2);
  ASSERT_EQ(report.decisions_size(), 1);
  EXPECT_EQ(report.decisions(0).outcome(), DECISION_OUTCOME_NOT_TAKEN);
  EXPECT_NE(report.decisions(0).reason().find("holds 200.0 MiB"), std::string::npos);
}

TEST(Autopilot, ARangeThatIsTooLargeItselfCostsNoQuestion) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[2].load.set_size_bytes(200 << 20);
  cluster.reviews[right] = Quiet();
  const int asked = cluster.forwards[{1, 2}];
  for (int i = 0; i < 3; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ((cluster.forwards[{1, 2}]), asked);
  EXPECT_EQ(cluster.RangeCount(), 3u);
}

TEST(Autopilot, AMergeThatFailedIsTriedAgainAMinuteLater) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  cluster.members_hold_freezes = false;
  for (int i = 0; i < 30; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kMergeBegin), 1u);
  EXPECT_EQ(OutcomesOf(Describe(&cluster, 2), DECISION_KIND_MERGE).front(),
            DECISION_OUTCOME_FAILED);
  cluster.members_hold_freezes = true;
  for (int i = 0; i < 40; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 2u);
}

TEST(Autopilot, AMergeThatFailsAgainAndAgainIsTriedLessAndLess) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  cluster.members_hold_freezes = false;
  // The retries come after 1, 3, 7, 15, 31 and 63 minutes.
  for (int i = 0; i < 60; ++i) {
    for (int j = 0; j < 60; ++j) cluster.Advance(seconds(1));
  }
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kMergeBegin), 6u);
}

TEST(Autopilot, NothingIsBegunWhileAMemberIsAway) {
  for (const uint64_t away : {2, 3}) {
    FakeCluster cluster(3, WithAutopilot());
    const uint64_t right = SplitInTwo(&cluster);
    cluster.reviews[2] = Quiet();
    cluster.reviews[right] = Quiet();
    cluster.stores_away = {away};
    for (int i = 0; i < 90; ++i) cluster.Advance(seconds(1));
    EXPECT_EQ(cluster.requests_executed(kv::Operation::kMergeBegin), 0u);
    const auto report = Describe(&cluster, 2);
    ASSERT_EQ(report.decisions_size(), 1);
    EXPECT_EQ(report.decisions(0).outcome(), DECISION_OUTCOME_NOT_TAKEN);
    EXPECT_EQ(report.decisions(0).reason().find("store " + std::to_string(away)), 0u);
    cluster.stores_away.clear();
    for (int i = 0; i < 3; ++i) cluster.Advance(seconds(1));
    EXPECT_EQ(cluster.RangeCount(), 2u);
  }
}

TEST(Autopilot, TheRightRangesLeaderIsAskedWhoIsAway) {
  FakeCluster cluster(4, WithAutopilot(), /*members=*/3);
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  // Store 1 leads the left range, so only the right range's leader can report it as away.
  cluster.stores_away = {1};
  for (int i = 0; i < 90; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kMergeBegin), 0u);
}

TEST(Autopilot, NeverMergesIfItMustNot) {
  FakeCluster cluster(3, WithAutopilot(/*splits_max=*/4, /*merges_max=*/0));
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Quiet();
  cluster.reviews[right] = Quiet();
  for (int i = 0; i < 5; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 3u);
}

// Puts range 2 on stores 1 to 3, and its right neighbour on stores 2 to 4, with store 4 as leader.
uint64_t SplitApart(FakeCluster* cluster) {
  const uint64_t right = SplitInTwo(cluster);
  admin::v1::ChangeReplicasRequest change;
  change.set_range_id(right);
  change.set_add_store_id(4);
  change.set_remove_store_id(1);
  EXPECT_TRUE(cluster->Call(1, Rpc::kClusterChangeReplicas, change).ok());
  cluster->SetLeader(right, 4);
  cluster->SetLeader(2, 3);  // The leases are spread evenly, so balancing moves none.
  for (uint64_t node = 1; node <= 4; ++node) {
    cluster->front(node).OnLeader(RangeId(1), StoreId(1));
    cluster->front(node).OnLeader(RangeId(right), StoreId(4));
  }
  cluster->TellObservers(2);
  cluster->TellObservers(right);
  cluster->reviews[2] = Quiet();
  cluster->reviews[right] = Quiet();
  return right;
}

TEST(Autopilot, NeighboursOnDifferentStoresAreBroughtTogetherByPlacementAndMerged) {
  FrontOptions options = WithAutopilot();
  options.placement = true;
  FakeCluster cluster(4, options, 3);
  const uint64_t right = SplitApart(&cluster);
  for (int i = 0; i < 400 && cluster.RangeOf(Full("m"))->range_id() == right; ++i) {
    // A new leader has measured nothing yet.
    if (cluster.Leader(right) != 4) {
      cluster.reviews[right].load.set_age_seconds(1);
      cluster.reviews[right].load.set_observed_seconds(1);
    }
    cluster.Advance(milliseconds(100));
  }
  EXPECT_EQ(cluster.RangeOf(Full("m"))->range_id(), 2u);
  const FakeCall call = cluster.Call(2, Rpc::kClusterGetPlan, admin::v1::GetPlanRequest());
  const auto plan = call.Body<admin::v1::GetPlanResponse>();
  int aligned = 0;
  for (const auto& one : plan.done()) {
    aligned += one.reason().find("it is to be merged with range 2") != std::string::npos;
  }
  EXPECT_EQ(aligned, 2) << "a handover and a replica: " << plan.DebugString();
  const auto outcomes = OutcomesOf(Describe(&cluster, 2), DECISION_KIND_MERGE);
  const std::vector wanted{DECISION_OUTCOME_DONE, DECISION_OUTCOME_BEGUN};
  EXPECT_NE(std::search(outcomes.begin(), outcomes.end(), wanted.begin(), wanted.end()),
            outcomes.end());
}

TEST(Autopilot, SaysThatTheStoresStandAgainstAMerge) {
  FakeCluster cluster(4, WithAutopilot(), 3);
  const uint64_t right = SplitApart(&cluster);
  for (int i = 0; i < 5; ++i) cluster.Advance(seconds(1));
  const auto report = Describe(&cluster, 2);
  ASSERT_GE(report.decisions_size(), 1);
  EXPECT_NE(report.decisions(0).reason().find("replicas have to be moved first"),
            std::string::npos);
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kMergeBegin), 0u);
  // Load ends the colocation request. After that, a new leader's short measurement is not trusted.
  cluster.reviews[right].load.set_peak_requests_per_second(2000);
  for (int i = 0; i < 6; ++i) cluster.Advance(seconds(1));
  cluster.reviews[right] = Quiet();
  cluster.reviews[right].load.set_observed_seconds(1);
  for (int i = 0; i < 6; ++i) cluster.Advance(seconds(1));
  EXPECT_NE(Describe(&cluster, 2).decisions(0).reason().find("believed from"), std::string::npos);
}

TEST(Autopilot, NothingIsMovedForAMergeThatIsNotWanted) {
  FrontOptions options = WithAutopilot();
  options.placement = true;
  FakeCluster cluster(4, options, 3);
  const uint64_t right = SplitApart(&cluster);
  cluster.reviews[right].load.set_size_bytes(100 << 20);
  for (int i = 0; i < 300; ++i) cluster.Advance(milliseconds(100));
  EXPECT_EQ(cluster.RangeOf(Full("m"))->range_id(), right);
  EXPECT_TRUE(api::HasMember(*cluster.RangeOf(Full("m")), 4));
}

// Cuts range 2 into ranges that are all quiet and led by store 1, and returns their ids.
std::vector<uint64_t> SplitInto(int count, FakeCluster* cluster) {
  std::vector<uint64_t> ids = {2};
  for (int i = 1; i < count; ++i) {
    admin::v1::SplitRangeRequest split;
    split.set_split_key(std::to_string(100 + i));
    EXPECT_TRUE(cluster->Call(1, Rpc::kClusterSplitRange, split).ok());
    ids.push_back(cluster->RangeOf(Full(split.split_key()))->range_id());
  }
  for (const uint64_t id : ids) cluster->reviews[id] = Quiet();
  return ids;
}

void Pass(Duration time, FakeCluster* cluster) {
  for (; time > Duration::zero(); time -= milliseconds(50)) cluster->Advance(milliseconds(50));
}

TEST(Autopilot, OneMergeBringsTheNextForward) {
  FakeCluster cluster(3, WithAutopilot());
  SplitInto(20, &cluster);
  Pass(seconds(5), &cluster);
  EXPECT_EQ(cluster.RangeCount(), 2u);
}

TEST(Autopilot, RangesThatAreTooLargeTogetherLeaveTheQuestionsToOthers) {
  FakeCluster cluster(3, WithAutopilot());
  const std::vector<uint64_t> ids = SplitInto(24, &cluster);
  for (size_t i = 0; i < ids.size(); ++i) {
    cluster.SetLeader(ids[i], 1 + i % 2);
    if (i < 22) cluster.reviews[ids[i]].load.set_size_bytes(127 << 20);
  }
  cluster.reviews[ids[22]].load.set_size_bytes(2 << 20);
  Pass(seconds(5), &cluster);
  EXPECT_EQ(cluster.RangeCount(), 24u) << "the last two have merged";
  const int asked = cluster.described_briefly;
  Pass(seconds(30), &cluster);
  EXPECT_LE(cluster.described_briefly, asked + 1);
}

//
TEST(Autopilot, AStoreAsksForOneLargeCopyAtATime) {
  FakeCluster cluster(4, WithAutopilot(), 3);
  const std::vector<uint64_t> ids = SplitInto(4, &cluster);
  cluster.reviews.clear();
  for (const uint64_t right : {ids[1], ids[3]}) {
    admin::v1::ChangeReplicasRequest change;
    change.set_range_id(right);
    change.set_add_store_id(4);
    change.set_remove_store_id(3);
    ASSERT_TRUE(cluster.Call(1, Rpc::kClusterChangeReplicas, change).ok());
    cluster.TellObservers(right);
  }
  for (const uint64_t id : ids) {
    cluster.reviews[id] = Quiet();
    cluster.reviews[id].load.set_size_bytes(60 << 20);
    cluster.reviews[id].load.set_writes_per_second(5);
  }
  Pass(seconds(3), &cluster);
  int waiting = 0;
  for (const uint64_t id : {ids[0], ids[1], ids[2]}) {
    waiting +=
        Describe(&cluster, id).decisions(0).reason().find("large neighbour") != std::string::npos;
  }
  EXPECT_EQ(waiting, 2);
}

//
TEST(Autopilot, ThresholdsGrowOnlyOnceTheUpgradeIsFinished) {
  for (const uint32_t version : {range::kGrowingRangesVersion - 1, range::kGrowingRangesVersion}) {
    FrontOptions options = WithAutopilot(/*splits_max=*/4, /*merges_max=*/0);
    options.directory_period = seconds(1);
    options.upgrade.known_version = version;
    FakeCluster cluster(3, options);
    SplitInto(5, &cluster);
    Pass(seconds(10), &cluster);
    EXPECT_EQ(cluster.review_options.at(3).spreads[2].ranges,
              version == range::kGrowingRangesVersion ? 5u : 1u);
  }
}

//
TEST(Autopilot, AStartingNodeDecidesNothingWithoutTheDirectory) {
  FrontOptions options = WithAutopilot();
  options.directory_period = seconds(1);
  FakeCluster cluster(3, options);
  cluster.held = {{2, 1}, {2, 3}};
  cluster.RestartFront(2);
  cluster.review_options.clear();
  Pass(seconds(10), &cluster);
  EXPECT_FALSE(cluster.review_options.contains(2));
  cluster.held.clear();
  Pass(seconds(15), &cluster);
  EXPECT_TRUE(cluster.review_options.contains(2));
}

TEST(ListLoads, GathersRangesAndDecisionsOfAllStoresThatAnswer) {
  FakeCluster cluster(3, WithAutopilot());
  const uint64_t right = SplitInTwo(&cluster);
  cluster.reviews[2] = Busy("");
  cluster.reviews[2].load.set_reads_per_second(10);
  cluster.reviews[right] = Busy("");
  cluster.reviews[right].load.set_writes_per_second(20);
  cluster.Advance(seconds(1));
  admin::v1::ListLoadsRequest request;
  request.set_limit(2);
  FakeCall call = cluster.Call(3, Rpc::kClusterListLoads, request);
  auto response = call.Body<admin::v1::ListLoadsResponse>();
  ASSERT_EQ(response.ranges_size(), 2);
  EXPECT_EQ(response.ranges(0).load().range_id(), right);
  EXPECT_EQ(response.ranges(0).route().leader_store_id(), 2u);
  EXPECT_EQ(response.ranges(0).last_decision().reason(), "3,100 requests/s for 10 s");
  EXPECT_EQ(response.ranges(1).load().range_id(), 2u);
  EXPECT_EQ(response.decisions_size(), 2);
  ASSERT_EQ(response.stores_size(), 3);
  EXPECT_TRUE(response.stores(1).reachable());
  EXPECT_EQ(response.stores(1).load().leaders(), 1u);

  cluster.disconnected = {{3, 2}};
  call = cluster.Call(3, Rpc::kClusterListLoads, request);
  response = call.Body<admin::v1::ListLoadsResponse>();
  EXPECT_FALSE(response.stores(1).reachable());
  EXPECT_EQ(response.ranges(0).load().range_id(), 2u);
}

TEST(Autopilot, AnotherLeaderUndoesAReliefSplitAMinuteAfterTheLoad) {
  type::v1::ProcessorLoad processor;
  processor.set_used_cores(1);
  FrontOptions options = WithAutopilot();
  options.processor_load = [&processor](Instant) { return processor; };
  FakeCluster cluster(3, options);
  cluster.reviews[2] = Busy(Full("k"));
  cluster.reviews[2].split.for_relief = true;
  cluster.Settle();
  range::RangeReview half = Busy("");
  half.split.for_relief = true;
  half.thresholds.clear_cpu_millicores();
  half.load.set_age_seconds(60);
  half.load.set_peak_requests_per_second(500);
  const uint64_t right = cluster.RangeOf(Full("k"))->range_id();
  cluster.reviews[2] = cluster.reviews[right] = half;
  cluster.SetLeader(2, 2);
  cluster.TellObservers(2);
  cluster.TellObservers(right);
  for (int i = 0; i < 10; ++i) cluster.Advance(seconds(1));
  processor.set_used_cores(0.01);
  processor.set_spare_cores(0.99);
  for (int i = 0; i < 55; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 3u);
  for (int i = 0; i < 15; ++i) cluster.Advance(seconds(1));
  EXPECT_EQ(cluster.RangeCount(), 2u);
}

}  // namespace
}  // namespace rasputin::server
