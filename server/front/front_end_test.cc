// Tests what clients see while routes are stale, leaders change, connections break and stores
// refuse. The tests run over FakeCluster. server/front/calls tests scans, batches and admin calls.

#include "server/front/front_end.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using rasputin::v1::ErrorReason;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kDefaultRange = 2;

kv::v1::SetRequest Set(const std::string& key, const std::string& value) {
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value(value);
  return request;
}

kv::v1::SetRequest SetWithId(const std::string& key, const std::string& value) {
  kv::v1::SetRequest request = Set(key, value);
  request.mutable_request_id()->set_client_id(7);
  request.mutable_request_id()->set_sequence(1);
  request.mutable_request_id()->set_issued_at_ms(1000);
  return request;
}

kv::v1::GetRequest Get(const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  return request;
}

std::string Value(FakeCluster* cluster, uint64_t store, const std::string& key) {
  const FakeCall call = cluster->Call(store, Rpc::kKvGet, Get(key));
  EXPECT_TRUE(call.ok()) << call.result->message;
  const auto response = call.Body<kv::v1::GetResponse>();
  return response.found() ? response.value() : "(none)";
}

TEST(FrontEnd, EveryNodeServesAClientWhereverTheLeaderIs) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  for (uint64_t store = 1; store <= 3; ++store) {
    ASSERT_TRUE(cluster.Call(store, Rpc::kKvSet, Set("k", "v" + std::to_string(store))).ok());
    EXPECT_EQ(Value(&cluster, 4 - store, "k"), "v" + std::to_string(store));
  }
}

TEST(FrontEnd, GoesStraightToTheLeaderOnceItIsKnown) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 3);
  Value(&cluster, 1, "k");
  cluster.forwards.clear();
  Value(&cluster, 1, "k");
  EXPECT_EQ(cluster.forwards.size(), 1u);
  EXPECT_EQ((cluster.forwards[{1, 3}]), 1);
}

TEST(FrontEnd, ALeaderWhoseRangeIsFrozenIsAskedAgainAndNobodyElse) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 3);
  Value(&cluster, 1, "k");
  cluster.forwards.clear();
  int frozen = 4;
  cluster.intercept = [&frozen](StoreId store,
                                const range::Request&) -> std::optional<range::Response> {
    if (store != StoreId(3) || frozen-- <= 0) return std::nullopt;
    range::Response response;
    response.outcome = range::Outcome::kNotLeader;
    response.leader_store = store;
    response.retry_after = milliseconds(10);
    return response;
  };
  Value(&cluster, 1, "k");
  EXPECT_EQ((cluster.forwards[{1, 3}]), 5);
  EXPECT_EQ(cluster.forwards.size(), 1u) << "no follower";
}

// Answers sets with `first`, and with `then` for the next `times`.
FakeCluster::Interceptor RefuseSets(range::Outcome first, range::Outcome then, int times) {
  return [=](StoreId, const range::Request& request) mutable -> std::optional<range::Response> {
    if (request.range.value() != kDefaultRange || times-- < 0) return std::nullopt;
    range::Response response;
    response.outcome = std::exchange(first, then);
    response.retry_after = milliseconds(100);
    return response;
  };
}

TEST(FrontEnd, RepeatsWhatWasHeldUpAndStaysHonestAtTheDeadline) {
  using range::Outcome;
  FakeCluster cluster;
  cluster.intercept = RefuseSets(Outcome::kClocksDiffer, Outcome::kLocked, 20);
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, Set("k", "v")).ok());
  cluster.intercept = RefuseSets(Outcome::kLocked, Outcome::kLocked, 1000);
  EXPECT_EQ(cluster.Call(1, Rpc::kKvSet, Set("k", "v")).result->code, absl::StatusCode::kAborted);
  cluster.intercept = RefuseSets(Outcome::kOutcomeUnknown, Outcome::kLocked, 1000);
  EXPECT_EQ(cluster.Call(1, Rpc::kKvSet, SetWithId("k", "v")).result->code,
            absl::StatusCode::kUnknown);
}

TEST(FrontEnd, AsksItsOwnFollowerFirstForAStaleReadAndLearnsNoLeaderFromIt) {
  FakeCluster cluster;
  storage::v1::MetaCommand raise;
  raise.mutable_raise_version()->set_version(3);
  for (const uint64_t store : {1, 2, 3}) {
    raise.mutable_raise_version()->add_prepared_store_ids(store);
  }
  cluster.ApplyToMeta(raise);
  cluster.SetLeader(kDefaultRange, 3);
  Value(&cluster, 1, "k");
  std::string asked;
  range::Response local;
  local.leader_store = StoreId(2);
  cluster.intercept = [&](StoreId store,
                          const range::Request& request) -> std::optional<range::Response> {
    if (request.operation != kv::Operation::kGet) return std::nullopt;
    asked += std::to_string(store.value());
    return store == StoreId(1) ? std::optional(local) : std::nullopt;
  };
  kv::v1::GetRequest stale = Get("k");
  stale.set_staleness_max_ms(1000);
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvGet, stale).ok());
  EXPECT_EQ(std::exchange(asked, ""), "1");
  for (const auto refusal : {range::Outcome::kNotLeader, range::Outcome::kRangeMismatch}) {
    local.outcome = refusal;
    EXPECT_TRUE(cluster.Call(1, Rpc::kKvGet, stale).ok());
    EXPECT_EQ(std::exchange(asked, ""), "13");
  }
}

TEST(FrontEnd, RepeatsAnAgeingStaleReadAtTheLeaderButNotEachOne) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 3);
  Value(&cluster, 1, "k");
  cluster.now.wall_us = 10'000'000;
  const auto asked_at_age = [&cluster](uint64_t age_ms) {
    kv::v1::GetResponse shown;
    shown.set_read_version(cluster.store_port(1)->ClockVersion(cluster.now) - (age_ms << 16));
    std::string asked;
    cluster.intercept = [&](StoreId store,
                            const range::Request& request) -> std::optional<range::Response> {
      if (request.operation != kv::Operation::kGet) return std::nullopt;
      asked += std::to_string(store.value());
      range::Response response;
      response.body = shown.SerializeAsString();
      return response;
    };
    kv::v1::GetRequest stale = Get("k");
    stale.set_staleness_max_ms(1000);
    EXPECT_TRUE(cluster.Call(1, Rpc::kKvGet, stale).ok());
    cluster.Settle();
    cluster.intercept = nullptr;
    return asked;
  };
  EXPECT_EQ(asked_at_age(400), "1");
  EXPECT_EQ(asked_at_age(600), "13");
  EXPECT_EQ(asked_at_age(600), "1");
  cluster.Advance(std::chrono::seconds(1));
  EXPECT_EQ(asked_at_age(600), "13");
}

TEST(FrontEnd, HealsARouteThatASplitHasMadeStale) {
  FakeCluster cluster;
  ASSERT_TRUE(cluster.Call(3, Rpc::kKvSet, Set("x", "1")).ok());
  cluster.SplitSilently(api::FullKey(2, "m"), 50);
  cluster.SetLeader(50, 2);
  EXPECT_EQ(Value(&cluster, 3, "x"), "1");
  EXPECT_EQ(cluster.front(3).counters().stale_routes, 1u);
  EXPECT_EQ(Value(&cluster, 3, "a"), "(none)");
}

TEST(FrontEnd, AsksTheDirectoryForWhatNoAnswerHasTaught) {
  FakeCluster cluster;
  cluster.SplitSilently(api::FullKey(2, "m"), 50);
  cluster.TellObservers(50);
  cluster.TellObservers(kDefaultRange);
  cluster.Settle();
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "z")).range_id(), 50u);
  cluster.RestartFront(3);
  // The store refuses without naming any range, as one does that never held the key.
  bool refused = false;
  cluster.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kGet && !refused) {
      refused = true;
      answer.emplace();
      answer->outcome = Outcome::kRangeMismatch;
    }
    return answer;
  };
  EXPECT_EQ(Value(&cluster, 3, "z"), "(none)");
  EXPECT_EQ(cluster.front(3).counters().directory_reads, 1u);
}

TEST(FrontEnd, ManyCallsWithoutARouteShareOneDirectoryRead) {
  FakeCluster cluster;
  bool refuse = true;
  cluster.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kGet && refuse) {
      answer.emplace();
      answer->outcome = Outcome::kRangeMismatch;
    }
    return answer;
  };
  FakeCall calls[20];
  for (auto& call : calls) cluster.Start(2, Rpc::kKvGet, Get("k").SerializeAsString(), &call);
  refuse = false;
  for (auto& call : calls) cluster.RunUntilDone(call);
  for (auto& call : calls) EXPECT_TRUE(call.ok());
  EXPECT_LE(cluster.front(2).counters().directory_reads, 2u);
}

TEST(FrontEnd, WaitsOutAnElectionWithinTheDeadline) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 0);
  FakeCall call;
  cluster.Start(2, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call);
  cluster.Advance(milliseconds(300));
  EXPECT_FALSE(call.result.has_value());
  cluster.SetLeader(kDefaultRange, 3);
  cluster.RunUntilDone(call);
  EXPECT_TRUE(call.ok()) << call.result->message;
}

TEST(FrontEnd, SaysNotExecutedWhenNobodyLedUntilTheDeadline) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 0);
  const FakeCall call = cluster.Call(2, Rpc::kKvSet, Set("k", "v"));
  EXPECT_EQ(call.result->code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_NOT_LEADER);
  EXPECT_EQ(call.Detail().range().range_id(), kDefaultRange);
}

TEST(FrontEnd, KeepsFewCallsForARangeThatIsDownAndLetsThemShareTheirPolls) {
  FrontOptions options;
  options.fair.node_requests_max = 400;
  FakeCluster cluster(3, options);
  EXPECT_EQ(Value(&cluster, 2, "k"), "(none)");
  cluster.SetLeader(kDefaultRange, 0);
  std::vector<FakeCall> calls(500);
  const auto run_for = [&](int ms) {
    for (; ms > 0; ms -= 10) cluster.Advance(milliseconds(10));
    return std::count_if(calls.begin(), calls.end(),
                         [](const FakeCall& call) { return !call.result.has_value(); });
  };
  for (FakeCall& call : calls) {
    cluster.Start(2, Rpc::kKvGet, Get("k").SerializeAsString(), &call, seconds(60));
    cluster.Settle();
  }
  EXPECT_EQ(run_for(900), 500) << "an election fails no call";
  EXPECT_LE(run_for(1100), 400) << "[T-113]";
  const uint64_t retries = cluster.front(2).counters().retries;
  const auto waiting = run_for(1000);
  EXPECT_GE(waiting, 390);
  EXPECT_LE(cluster.front(2).counters().retries - retries, 60u);
  cluster.SetLeader(kDefaultRange, 3);
  EXPECT_EQ(run_for(100), 0);
  EXPECT_EQ(std::count_if(calls.begin(), calls.end(), [](auto& one) { return one.ok(); }), waiting);
}

TEST(FrontEnd, RepeatsNothingAtAStop) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 0);
  FakeCall early;
  FakeCall late;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &early);
  cluster.Advance(seconds(2));
  cluster.front(1).StopRepeating(cluster.now);
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &late);
  cluster.Settle();
  cluster.Advance(milliseconds(5));
  for (const FakeCall* call : {&early, &late}) {
    ASSERT_TRUE(call->result.has_value());
    EXPECT_EQ(call->Detail().reason(), rasputin::v1::ERROR_REASON_NOT_LEADER);
  }
}

TEST(FrontEnd, AStopDoesNotHideThatACallMayHaveBeenExecuted) {
  FakeCluster cluster;
  cluster.intercept = [](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kSet)
      answer.emplace().outcome = Outcome::kOutcomeUnknown;
    return answer;
  };
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, SetWithId("k", "v").SerializeAsString(), &call);
  cluster.Advance(seconds(2));
  cluster.front(1).StopRepeating(cluster.now);
  cluster.Advance(milliseconds(5));
  ASSERT_TRUE(call.result.has_value());
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

TEST(FrontEnd, AnswersBeforeTheDeadlineCutsTheCallOff) {
  for (const int timeout_ms : {10, 1000}) {
    FakeCluster cluster;
    cluster.SetLeader(kDefaultRange, 0);
    const auto deadline = cluster.now.boot + milliseconds(timeout_ms);
    FakeCall call;
    cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call,
                  milliseconds(timeout_ms));
    cluster.RunUntilDone(call);
    EXPECT_LT(cluster.now.boot, deadline);
  }
}

TEST(FrontEnd, AMutationThatWaitsForItsLeaderIsUnknownBeforeItsDeadline) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({2, 1});
  const auto deadline = cluster.now.boot + milliseconds(1000);
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call, milliseconds(1000));
  cluster.RunUntilDone(call);
  EXPECT_LT(cluster.now.boot, deadline);
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

TEST(FrontEnd, NeverSendsARequestOverMoreThanTwoHops) {
  FakeCluster cluster(5);
  // Each store believes that the next one leads; the last refuses without a hint.
  cluster.intercept = [&](StoreId store, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kGet) {
      answer.emplace();
      answer->outcome = Outcome::kNotLeader;
      answer->leader_store = StoreId(store.value() % 5 + 1);
    }
    return answer;
  };
  FakeCall call;
  cluster.Start(1, Rpc::kKvGet, Get("k").SerializeAsString(), &call, milliseconds(200));
  cluster.RunUntilDone(call);
  EXPECT_FALSE(call.ok());
  EXPECT_EQ(cluster.hops_seen_max, 2u);
}

TEST(FrontEnd, ARelayBringsTheRequestToTheLeaderOnTheSecondHop) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "k");
  cluster.SetLeader(kDefaultRange, 3);
  cluster.forwards.clear();
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, Set("k", "v")).ok());
  EXPECT_EQ((cluster.forwards[{1, 2}]), 1);
  EXPECT_EQ((cluster.forwards[{2, 3}]), 1);
  Value(&cluster, 1, "k");
  EXPECT_EQ((cluster.forwards[{1, 3}]), 1) << "the answer teaches the origin the leader";
}

// Node 1 forwards a request to the leader at node 2. It is executed, but its answer is lost.
class LostAnswer : public ::testing::Test {
 protected:
  void Run(const kv::v1::SetRequest& request) {
    cluster_.SetLeader(kDefaultRange, 2);
    Value(&cluster_, 1, "other");
    cluster_.held.insert({2, 1});
    cluster_.Start(1, Rpc::kKvSet, request.SerializeAsString(), &call_);
    cluster_.Settle();
    cluster_.held.clear();
    cluster_.BreakConnectionsOf(2);
    cluster_.RunUntilDone(call_);
  }

  FakeCluster cluster_;
  FakeCall call_;
};

TEST_F(LostAnswer, IsReportedAsUnknownAndNotRepeatedWithoutRequestId) {
  Run(Set("k", "v"));
  EXPECT_EQ(call_.result->code, absl::StatusCode::kUnknown);
  EXPECT_EQ(call_.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kSet), 1u);
}

TEST_F(LostAnswer, IsAskedForAgainWithRequestId) {
  Run(SetWithId("k", "v"));
  EXPECT_TRUE(call_.ok());
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kSet), 2u);
}

TEST(FrontEnd, ARequestThatWasNeverWrittenIsSentElsewhereWithoutRequestId) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.disconnected = {{1, 2}, {3, 2}};
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call);
  cluster.Advance(milliseconds(50));
  EXPECT_FALSE(call.result.has_value());
  cluster.SetLeader(kDefaultRange, 3);
  cluster.RunUntilDone(call);
  EXPECT_TRUE(call.ok());
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kSet), 1u);
}

TEST(FrontEnd, ARequestThatWaitedWhenItsConnectionBrokeIsSentElsewhereWithoutRequestId) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({1, 2});
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call);
  cluster.Settle();
  cluster.SetLeader(kDefaultRange, 3);
  cluster.BreakConnectionsOf(2, /*not_sent=*/true);
  cluster.held.clear();
  cluster.RunUntilDone(call);
  EXPECT_TRUE(call.ok());
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kSet), 1u);
}

TEST(FrontEnd, AReadIsSentElsewhereWhenItsConnectionBreaks) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({1, 2});
  FakeCall call;
  cluster.Start(1, Rpc::kKvGet, Get("k").SerializeAsString(), &call);
  cluster.Settle();
  cluster.SetLeader(kDefaultRange, 3);
  cluster.held.clear();
  cluster.BreakConnectionsOf(2);
  cluster.RunUntilDone(call);
  EXPECT_TRUE(call.ok());
}

TEST(FrontEnd, AReadLeavesASilentPeerAfterAWhile) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({1, 2});
  FakeCall call;
  cluster.Start(1, Rpc::kKvGet, Get("k").SerializeAsString(), &call);
  cluster.Settle();
  cluster.SetLeader(kDefaultRange, 3);
  cluster.RunUntilDone(call);
  EXPECT_TRUE(call.ok());
}

TEST(FrontEnd, ANewLeaderEndsTheBackoffOfItsRangesCalls) {
  FakeCluster cluster;
  Value(&cluster, 1, "k");
  cluster.SetLeader(kDefaultRange, 0);
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call);
  for (int step = 0; step < 200; ++step) cluster.Advance(milliseconds(10));
  cluster.Settle();
  ASSERT_FALSE(call.result.has_value());
  cluster.SetLeader(kDefaultRange, 3);
  cluster.front(1).OnLeader(RangeId(kDefaultRange), StoreId(3));
  cluster.Settle();
  EXPECT_TRUE(call.ok());
}

TEST(FrontEnd, ANewLeaderGetsOnlyTheRepeatableCallsThatWaitForASilentOne) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({1, 2});
  FakeCall with_id;
  FakeCall without_id;
  cluster.Start(1, Rpc::kKvSet, SetWithId("k", "v").SerializeAsString(), &with_id);
  cluster.Settle();
  cluster.Advance(milliseconds(100));
  cluster.Start(1, Rpc::kKvSet, Set("l", "v").SerializeAsString(), &without_id);
  cluster.Settle();
  cluster.Advance(milliseconds(200));
  cluster.SetLeader(kDefaultRange, 3);
  cluster.front(1).OnLeader(RangeId(kDefaultRange), StoreId(3));
  cluster.Settle();
  EXPECT_TRUE(with_id.ok());
  EXPECT_FALSE(without_id.result.has_value());
}

TEST(FrontEnd, ACallThatHasGoneToTheNewLeaderAlreadyIsNotSentAgain) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({1, 2});
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, SetWithId("k", "v").SerializeAsString(), &call);
  cluster.Settle();
  const uint64_t retries = cluster.front(1).counters().retries;
  cluster.front(1).OnLeader(RangeId(kDefaultRange), StoreId(2));
  cluster.Settle();
  cluster.Advance(milliseconds(200));
  cluster.Settle();
  EXPECT_EQ(cluster.front(1).counters().retries, retries);
  cluster.held.clear();
  cluster.Settle();
  EXPECT_TRUE(call.ok());
}

TEST(FrontEnd, ALeaderThatDoesNotAnswerThisNodeIsReachedThroughAnother) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "k");
  cluster.held = {{1, 2}, {2, 1}};
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, SetWithId("k", "v")).ok());
  const Instant known = cluster.now.boot;
  EXPECT_EQ(Value(&cluster, 1, "k"), "v");
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, Set("k", "w")).ok());
  EXPECT_LT(cluster.now.boot - known, milliseconds(20)) << "only the first request may wait";
}

TEST(FrontEnd, ALeaderWithoutAConnectionIsReachedThroughAnother) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "k");
  cluster.disconnected = {{1, 2}, {2, 1}};
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, Set("k", "v")).ok());
  cluster.forwards.clear();
  EXPECT_EQ(Value(&cluster, 1, "k"), "v");
  EXPECT_EQ((cluster.forwards[{1, 3}]), 1);
}

TEST(FrontEnd, ARelayThatCannotReachTheLeaderEitherIsLeftForAnother) {
  FakeCluster cluster(5);
  cluster.SetLeader(kDefaultRange, 2);
  for (uint64_t store : {1, 3, 4}) Value(&cluster, store, "k");
  cluster.disconnected = {{1, 2}, {3, 2}, {4, 2}};
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, Set("k", "v")).ok());
  cluster.forwards.clear();
  EXPECT_EQ(Value(&cluster, 1, "k"), "v");
  EXPECT_EQ((cluster.forwards[{1, 5}]), 1);
}

TEST(FrontEnd, ARelayThatDoesNotAnswerEitherIsNotWaitedFor) {
  FakeCluster cluster(5);
  cluster.SetLeader(kDefaultRange, 2);
  for (uint64_t store : {1, 5}) Value(&cluster, store, "k");
  for (uint64_t store : {2, 3, 4}) cluster.held.insert({1, store});
  const Instant begin = cluster.now.boot;
  EXPECT_EQ(Value(&cluster, 1, "k"), "(none)");
  EXPECT_LT(cluster.now.boot - begin, milliseconds(1500)) << "only the leader may be waited for";
}

TEST(FrontEnd, ALeaderThatAnswersAgainIsAskedDirectlyAgain) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "k");
  cluster.held = {{1, 2}, {2, 1}};
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, SetWithId("k", "v")).ok());
  cluster.held.clear();
  cluster.Advance(seconds(1));
  Value(&cluster, 1, "k");
  cluster.forwards.clear();
  Value(&cluster, 1, "k");
  EXPECT_EQ((cluster.forwards[{1, 2}]), 1);
  EXPECT_EQ((cluster.forwards[{1, 3}]), 0);
}

TEST(FrontEnd, AMutationAtASilentPeerHasAnUnknownOutcomeAtItsDeadline) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.held.insert({1, 2});
  const FakeCall call = cluster.Call(1, Rpc::kKvSet, Set("k", "v"));
  EXPECT_EQ(call.result->code, absl::StatusCode::kUnknown);
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

TEST(FrontEnd, OnceMaybeExecutedIsNeverReportedAsNotExecuted) {
  FakeCluster cluster;
  int attempts = 0;
  cluster.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation != kv::Operation::kSet) return answer;
    answer.emplace();
    answer->outcome = ++attempts == 1 ? Outcome::kOutcomeUnknown : Outcome::kOverloaded;
    return answer;
  };
  const FakeCall call = cluster.Call(1, Rpc::kKvSet, SetWithId("k", "v"));
  EXPECT_GT(attempts, 1);
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

TEST(FrontEnd, ANodeThatIsCutOffLeavesTheRepeatOfAWriteToItsClient) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 1);
  Value(&cluster, 1, "k");
  cluster.disconnected = {{1, 2}, {1, 3}};
  cluster.intercept = RefuseSets(Outcome::kOutcomeUnknown, Outcome::kNotLeader, 0);
  EXPECT_EQ(cluster.Call(1, Rpc::kKvSet, SetWithId("k", "v")).Detail().reason(),
            rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

TEST(FrontEnd, ARelayThatLosesTheLeaderReportsAnUnknownOutcome) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.SetLeader(kDefaultRange, 3);
  cluster.held.insert({3, 2});
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call);
  cluster.Settle();
  cluster.held.clear();
  cluster.BreakConnectionsOf(3);
  cluster.RunUntilDone(call);
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kSet), 1u);
}

TEST(FrontEnd, ARelayWhoseRequestNeverLeftLetsItsOriginTryAgain) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  Value(&cluster, 1, "other");
  cluster.SetLeader(kDefaultRange, 3);
  cluster.held.insert({2, 3});
  FakeCall call;
  cluster.Start(1, Rpc::kKvSet, Set("k", "v").SerializeAsString(), &call);
  cluster.Settle();
  cluster.SetLeader(kDefaultRange, 2);
  cluster.BreakConnectionsOf(3, /*not_sent=*/true);
  cluster.held.clear();
  cluster.RunUntilDone(call);
  EXPECT_TRUE(call.ok());
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kSet), 1u);
}

TEST(FrontEnd, MapsEveryOutcomeToItsCodeAndReason) {
  const struct {
    Outcome outcome;
    absl::StatusCode code;
    ErrorReason reason;
  } kCases[] = {
      {Outcome::kNotLeader, absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_NOT_LEADER},
      {Outcome::kRangeMismatch, absl::StatusCode::kUnavailable,
       rasputin::v1::ERROR_REASON_RANGE_MISMATCH},
      {Outcome::kOverloaded, absl::StatusCode::kResourceExhausted,
       rasputin::v1::ERROR_REASON_OVERLOADED},
      {Outcome::kOutcomeUnknown, absl::StatusCode::kUnknown,
       rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN},
      {Outcome::kInvalidArgument, absl::StatusCode::kInvalidArgument,
       rasputin::v1::ERROR_REASON_INVALID_ARGUMENT},
      {Outcome::kNotFound, absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND},
      {Outcome::kAlreadyExists, absl::StatusCode::kAlreadyExists,
       rasputin::v1::ERROR_REASON_ALREADY_EXISTS},
      {Outcome::kFailedPrecondition, absl::StatusCode::kFailedPrecondition,
       rasputin::v1::ERROR_REASON_FAILED_PRECONDITION},
      {Outcome::kSessionExpired, absl::StatusCode::kUnknown,
       rasputin::v1::ERROR_REASON_SESSION_EXPIRED},
      {Outcome::kDeadlineExceeded, absl::StatusCode::kDeadlineExceeded,
       rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED},
      {Outcome::kDataLoss, absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS},
  };
  for (const auto& c : kCases) {
    FakeCluster cluster;
    cluster.intercept = [&](StoreId, const range::Request& request) {
      std::optional<range::Response> answer;
      if (request.operation != kv::Operation::kSet) return answer;
      answer.emplace();
      answer->outcome = c.outcome;
      return answer;
    };
    const FakeCall call = cluster.Call(1, Rpc::kKvSet, Set("k", "v"));
    EXPECT_EQ(call.result->code, c.code) << static_cast<int>(c.outcome);
    EXPECT_EQ(call.Detail().reason(), c.reason) << static_cast<int>(c.outcome);
    EXPECT_FALSE(call.result->message.empty());
    EXPECT_EQ(call.result->message.find('k' + std::string("\"")), std::string::npos);
  }
}

TEST(FrontEnd, RefusesBadRequestsWithTheLimitAndTheActualSize) {
  FakeCluster cluster;
  const struct {
    kv::v1::SetRequest request;
    const char* limit;
    const char* actual;
  } kCases[] = {
      {Set("", "v"), "key", "empty"},
      {Set(std::string(9000, 'k'), "v"), "8192", "9000"},
      {Set("k", std::string(5 << 20, 'v')), "4194304", "5242880"},
  };
  for (const auto& c : kCases) {
    const FakeCall call = cluster.Call(1, Rpc::kKvSet, c.request);
    EXPECT_EQ(call.result->code, absl::StatusCode::kInvalidArgument);
    EXPECT_NE(call.result->message.find(c.limit), std::string::npos) << call.result->message;
    EXPECT_NE(call.result->message.find(c.actual), std::string::npos) << call.result->message;
  }
  FakeCall garbage;
  cluster.Start(1, Rpc::kKvSet, "\xff\xff\xff garbage", &garbage);
  EXPECT_FALSE(garbage.result.has_value()) << "no completion is called from within Start";
  cluster.RunUntilDone(garbage);
  EXPECT_EQ(garbage.result->code, absl::StatusCode::kInvalidArgument);
}

TEST(FrontEnd, AnUnknownCollectionIsNotFound) {
  FakeCluster cluster;
  kv::v1::GetRequest request = Get("k");
  request.set_collection("nowhere");
  const FakeCall call = cluster.Call(2, Rpc::kKvGet, request);
  EXPECT_EQ(call.result->code, absl::StatusCode::kNotFound);
}

// A reply is addressed to a store, so it may reach a later process of that store.
TEST(FrontEnd, AReplyToTheProcessBeforeIsNoAnswerToARequestOfThisOne) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 2);
  ASSERT_TRUE(cluster.Call(2, Rpc::kKvSet, Set("a", "of a")).ok());
  ASSERT_TRUE(cluster.Call(2, Rpc::kKvSet, Set("b", "of b")).ok());
  cluster.RestartFront(1);
  cluster.held.insert({2, 1});
  FakeCall before;
  cluster.Start(1, Rpc::kKvGet, Get("a").SerializeAsString(), &before);
  cluster.Settle();
  cluster.RestartFront(1);
  cluster.held = {{1, 2}};
  FakeCall after;
  cluster.Start(1, Rpc::kKvGet, Get("b").SerializeAsString(), &after);
  cluster.Settle();
  EXPECT_EQ((cluster.forwards[{1, 2}]), 2);
  EXPECT_FALSE(after.result.has_value());
  cluster.held.clear();
  cluster.RunUntilDone(after);
  ASSERT_TRUE(after.ok());
  EXPECT_EQ(after.Body<kv::v1::GetResponse>().value(), "of b");
}

TEST(FrontEnd, ACancelledCallIsNeverAnswered) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 0);
  FakeCall call;
  cluster.Start(1, Rpc::kKvGet, Get("k").SerializeAsString(), &call);
  cluster.front(1).Cancel(call.id);
  cluster.SetLeader(kDefaultRange, 1);
  for (int i = 0; i < 20; ++i) cluster.Advance(seconds(1));
  EXPECT_FALSE(call.result.has_value());
}

TEST(FrontEnd, GivesTheAddressOfTheLeaderAsAHint) {
  FakeCluster cluster;
  cluster.intercept = [&](StoreId store, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation != kv::Operation::kSet) return answer;
    answer.emplace();
    answer->outcome = Outcome::kNotLeader;
    answer->leader_store = StoreId(store.value() == 3 ? 2 : 3);
    return answer;
  };
  const FakeCall call = cluster.Call(1, Rpc::kKvSet, Set("k", "v"));
  EXPECT_NE(call.Detail().hint().client_address(), "");
}

TEST(FrontEnd, LetsAScanWithoutADeadlineOutlastAnElectionButNotALostMajority) {
  FakeCluster cluster;
  cluster.SetLeader(kDefaultRange, 0);
  FakeCall scan;
  cluster.Start(1, Rpc::kKvScan, "", &scan, Duration::max());
  for (int i = 0; i < 50; ++i) cluster.Advance(milliseconds(100));
  EXPECT_FALSE(scan.result.has_value());
  cluster.disconnected = {{1, 2}, {1, 3}};
  for (int i = 0; i < 100; ++i) cluster.Advance(milliseconds(100));
  ASSERT_TRUE(scan.result.has_value());
  EXPECT_NE(scan.result->message.find("stores 2 and 3 are missing"), std::string::npos);
}

}  // namespace
}  // namespace rasputin::server
