// Tests back-pressure as clients see it: which limit is named, when to retry, and what was
// executed. The tests run over FakeCluster. fair_queue_test.cc covers the order of requests.

#include "server/front/admission/admission.h"

#include <deque>
#include <string>

#include "api/text/reason.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kDefaultRange = 2;

std::string Set(const std::string& key) {
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value("value");
  return request.SerializeAsString();
}

FrontOptions RangeOf(uint64_t requests_max) {
  FrontOptions options;
  options.fair.range_requests_max = requests_max;
  return options;
}

class AdmissionTest : public testing::Test {
 protected:
  // Starts a cluster whose store 1 answers nothing and already holds `sets` requests.
  void Open(const FrontOptions& options, int sets) {
    cluster_.emplace(3, options);
    cluster_->SetLeader(kDefaultRange, 1);
    kv::v1::GetRequest get;
    get.set_key("k");
    for (uint64_t store = 1; store <= 3; ++store) {  // Every node learns the route.
      ASSERT_TRUE(cluster_->Call(store, Rpc::kKvGet, get).ok());
    }
    cluster_->stores_that_hold.insert(1);
    for (int i = 0; i < sets; ++i) StartSet(1, &calls_.emplace_back());
  }
  void StartSet(uint64_t store, FakeCall* call, Duration timeout = seconds(10)) {
    cluster_->Start(store, Rpc::kKvSet, Set("k"), call, timeout);
    cluster_->Settle();
  }
  uint64_t Executed() { return cluster_->requests_executed(kv::Operation::kSet); }
  uint64_t Refused(FairLimit limit) {
    return cluster_->front(1).counters().refused[static_cast<size_t>(limit)];
  }

  std::optional<FakeCluster> cluster_;
  std::deque<FakeCall> calls_;
};

TEST_F(AdmissionTest, ARefusalNamesTheLimitTheRangeAndWhenToRetry) {
  FrontOptions options = RangeOf(2);
  options.retry.overloaded_max = 1;  // The client gets the first refusal.
  // The client calls the leader, and then a node that forwards.
  for (const uint64_t store : {1, 3}) {
    calls_.clear();
    Open(options, 2);
    FakeCall refused;
    StartSet(store, &refused);
    ASSERT_TRUE(refused.result.has_value()) << "at once";
    EXPECT_EQ(refused.result->code, absl::StatusCode::kResourceExhausted);
    EXPECT_EQ(refused.Detail().reason(), rasputin::v1::ERROR_REASON_OVERLOADED);
    EXPECT_EQ(refused.Detail().range().range_id(), kDefaultRange);
    EXPECT_GT(refused.Detail().retry_after().nanos(), 0);
    EXPECT_NE(refused.result->message.find("range 2 has 2 requests"), std::string::npos)
        << refused.result->message;
    EXPECT_NE(refused.result->message.find("store 1"), std::string::npos);
    EXPECT_NE(refused.result->message.find("--range-requests-max"), std::string::npos);
    EXPECT_EQ(Refused(FairLimit::kRangeRequests), 1u);
    cluster_->Release(1);
    cluster_->Settle();
    for (const FakeCall& call : calls_) EXPECT_TRUE(call.ok());
    EXPECT_EQ(Executed(), 2u) << "the refused one was not";
  }
}

TEST_F(AdmissionTest, ARefusedRequestIsTriedAgainWhileTheClientWaits) {
  Open(RangeOf(2), 2);
  FakeCall later;
  StartSet(2, &later);
  EXPECT_FALSE(later.result.has_value());
  EXPECT_EQ(Refused(FairLimit::kRangeRequests), 1u);
  cluster_->Release(1);
  cluster_->RunUntilDone(later);
  EXPECT_TRUE(later.ok()) << later.result->message;
  EXPECT_EQ(Executed(), 3u);
}

TEST_F(AdmissionTest, OnlySoManyRefusedOnesOfACollectionWaitToBeTriedAgain) {
  FrontOptions options = RangeOf(1);
  options.parked_requests_max = 2;
  options.queued_requests_max = 0;
  Open(options, 1);
  std::deque<FakeCall> parked(2);
  for (FakeCall& call : parked) StartSet(1, &call);
  for (const FakeCall& call : parked) EXPECT_FALSE(call.result.has_value());
  FakeCall told;
  StartSet(1, &told);
  ASSERT_TRUE(told.result.has_value());
  EXPECT_EQ(told.Detail().reason(), rasputin::v1::ERROR_REASON_OVERLOADED);
  cluster_->Release(1);
  for (const FakeCall& call : parked) {
    cluster_->RunUntilDone(call);
    EXPECT_TRUE(call.ok());
  }
  EXPECT_EQ(Executed(), 3u);
  // There is room to park requests again.
  cluster_->stores_that_hold.insert(1);
  FakeCall held, parked_again;
  StartSet(1, &held);
  StartSet(1, &parked_again);
  EXPECT_FALSE(parked_again.result.has_value());
}

TEST_F(AdmissionTest, AFloodWaitsAtItsNodeAndGoesOnAsTheRangeAnswers) {
  FrontOptions options = RangeOf(1);
  options.parked_requests_max = 2;
  Open(options, 1);
  std::deque<FakeCall> flood(100);
  for (FakeCall& call : flood) StartSet(2, &call);
  EXPECT_EQ(Refused(FairLimit::kRangeRequests), 3u) << "the others have cost the leader nothing";
  for (const FakeCall& call : flood) EXPECT_FALSE(call.result.has_value());
  cluster_->Release(1);
  for (const FakeCall& call : flood) {
    cluster_->RunUntilDone(call);
    EXPECT_TRUE(call.ok()) << call.result->message;
  }
  EXPECT_EQ(Executed(), 101u);
}

TEST_F(AdmissionTest, WhatFindsNoTurnIsRefusedBeforeItsDeadlineAndNotExecuted) {
  FrontOptions options = RangeOf(1);
  options.parked_requests_max = 2;
  Open(options, 1);
  std::deque<FakeCall> flood(100);
  for (FakeCall& call : flood) StartSet(2, &call, seconds(3));
  for (int step = 0; step < 250; ++step) cluster_->Advance(milliseconds(10));
  for (const FakeCall& call : flood) {
    ASSERT_TRUE(call.result.has_value());
    EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OVERLOADED);
    EXPECT_NE(call.result->message.find("--range-requests-max"), std::string::npos);
  }
  EXPECT_LT(Refused(FairLimit::kRangeRequests), 50u) << "only probes were sent";
  cluster_->Release(1);
  cluster_->Settle();
  EXPECT_EQ(Executed(), 1u);
}

TEST_F(AdmissionTest, ARequestThatWaitsInTheStoreGivesUpItsPlace) {
  Open(RangeOf(2), 1);
  cluster_->intercept = [this](StoreId, const range::Request& request) {
    EXPECT_EQ(cluster_->front(1).load().held_requests, 1u);
    request.completion->OnWaiting();
    request.completion->OnWaiting();
    EXPECT_EQ(cluster_->front(1).load().held_requests, 0u);
    return std::nullopt;
  };
  cluster_->Release(1);
  cluster_->intercept = nullptr;
  cluster_->Settle();
  EXPECT_TRUE(calls_[0].ok());
  EXPECT_EQ(cluster_->front(1).load().held_requests, 0u);
}

TEST_F(AdmissionTest, WhatExpiresWhileItWaitsIsNotExecutedAndTheClientIsToldSo) {
  FrontOptions options;
  // Each lane runs one request at a time.
  options.fair.lane_cost_max = options.fair.lane_requests_min = 1;
  Open(options, 1);
  FakeCall waits;
  StartSet(1, &waits, milliseconds(100));
  cluster_->Advance(milliseconds(200));
  ASSERT_TRUE(waits.result.has_value());
  EXPECT_EQ(waits.result->code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(waits.Detail().reason(), rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED)
      << "definitely not executed";
  cluster_->Release(1);
  cluster_->Settle();
  EXPECT_TRUE(calls_[0].ok());
  EXPECT_EQ(Executed(), 1u);
  EXPECT_EQ(cluster_->front(1).counters().expired, 1u);
  EXPECT_EQ(cluster_->front(1).load().held_requests, 0u);
}

TEST_F(AdmissionTest, WhatTheStoreHasMayBeExecutedAfterTheDeadline) {
  Open({}, 0);
  FakeCall call;
  StartSet(1, &call, milliseconds(100));
  cluster_->Advance(milliseconds(200));
  ASSERT_TRUE(call.result.has_value());
  EXPECT_EQ(call.Detail().reason(), rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

// Three gets read a large value from a range that may run only one at a time.
TEST_F(AdmissionTest, AReadIsUnderWayUntilTheNetworkHasTakenItsLargeAnswer) {
  FrontOptions options;
  options.fair.lane_cost_max = options.fair.lane_requests_min = 1;
  Open(options, 0);
  cluster_->stores_that_hold.clear();
  kv::v1::SetRequest set;
  set.set_key("k");
  set.set_value(std::string(32 << 10, 'v'));
  ASSERT_TRUE(cluster_->Call(1, Rpc::kKvSet, set).ok());
  kv::v1::GetRequest get;
  get.set_key("k");
  FakeCall first, second, third;
  for (FakeCall* call : {&first, &second, &third}) {
    cluster_->Start(1, Rpc::kKvGet, get.SerializeAsString(), call, seconds(10));
    cluster_->Settle();
  }
  ASSERT_TRUE(first.ok());
  EXPECT_EQ(first.Body<kv::v1::GetResponse>().value().size(), 32u << 10);
  EXPECT_FALSE(second.result.has_value()) << "the first answer is not written yet";
  first.result->body.Clear();
  cluster_->Advance(milliseconds(1));
  ASSERT_TRUE(second.ok());
  EXPECT_FALSE(third.result.has_value());
  // A client that does not read holds up the others for a while only.
  cluster_->Advance(milliseconds(101));
  EXPECT_TRUE(third.ok());
  second.result->body.Clear();
  third.result->body.Clear();
  cluster_->Advance(milliseconds(1));
  EXPECT_EQ(cluster_->front(1).load().held_requests, 0u);
}

// The deletions that a scan has skipped show in its time, not in the size of its answer.
TEST_F(AdmissionTest, AScanThatTookLongLetsOthersGoFirst) {
  Open({}, 0);
  cluster_->stores_that_hold.clear();
  admin::v1::CreateCollectionRequest create;
  create.set_name("other");
  create.set_type(type::v1::COLLECTION_TYPE_KV);
  ASSERT_TRUE(cluster_->Call(1, Rpc::kCollectionCreateCollection, create).ok());
  kv::v1::GetRequest get;
  get.set_collection("other");
  get.set_key("k");
  ASSERT_TRUE(cluster_->Call(1, Rpc::kKvGet, get).ok());
  for (const auto took : {milliseconds(0), milliseconds(5)}) {
    int gets = 0;
    std::vector<int> gets_before;  // Counts the gets that ran before each scan.
    cluster_->intercept = [&](StoreId, const range::Request& request) {
      std::optional<range::Response> answer;
      if (request.operation == kv::Operation::kGet) ++gets;
      if (request.operation != kv::Operation::kScan) return answer;
      gets_before.push_back(gets);
      answer.emplace();
      answer->took = took;
      return answer;
    };
    std::deque<FakeCall> calls(202);
    for (size_t i = 0; i < calls.size(); ++i) {
      if (i < 2) {
        cluster_->Start(1, Rpc::kKvScan, "", &calls[i]);
      } else {
        cluster_->Start(1, Rpc::kKvGet, get.SerializeAsString(), &calls[i]);
      }
    }
    cluster_->Settle();
    for (const FakeCall& call : calls) EXPECT_TRUE(call.ok());
    ASSERT_EQ(gets_before.size(), 2u);
    if (took == milliseconds(0)) {
      EXPECT_LT(gets_before[1], 50);
    } else {
      EXPECT_EQ(gets_before[1], 200) << "it owes 333 units";
    }
  }
}

// A range that is full stops neither the directory nor another range.
TEST_F(AdmissionTest, WhatKeepsTheClusterGoingIsNeverRefused) {
  FrontOptions options = RangeOf(1);
  options.fair.node_requests_max = 1;
  Open(options, 1);
  cluster_->SetLeader(1, 2);
  FakeCall list;
  cluster_->Start(2, Rpc::kCollectionListCollections, "", &list);
  cluster_->RunUntilDone(list);
  EXPECT_TRUE(list.ok()) << list.result->message;
}

TEST(DescribeRefusal, SaysForEachLimitWhichFlagSetsIt) {
  const struct {
    FairLimit limit;
    const char* whose;
    const char* flag;
  } kCases[] = {
      {FairLimit::kRangeRequests, "range 7", "--range-requests-max"},
      {FairLimit::kRangeBytes, "range 7", "--range-request-bytes-max"},
      {FairLimit::kCollectionRequests, "collection 5", "--collection-requests-max"},
      {FairLimit::kCollectionBytes, "collection 5", "--collection-request-bytes-max"},
      {FairLimit::kNodeRequests, "store 3", "--node-requests-max"},
      {FairLimit::kNodeBytes, "store 3", "--node-request-bytes-max"},
      {FairLimit::kWait, "range 7", "--queue-wait-ms-max"},
  };
  FairItem item;
  item.collection = 5;
  item.range = 7;
  for (const auto& one : kCases) {
    FairRefusal refusal;
    refusal.limit = one.limit;
    refusal.limit_value = 1234;
    const std::string text = DescribeRefusal(refusal, item, StoreId(3));
    for (const char* part : {one.whose, one.flag, "1234", "store 3", "not executed"}) {
      EXPECT_NE(text.find(part), std::string::npos) << part << " in: " << text;
    }
    // Released nodes look for the phrase at the end.
    EXPECT_TRUE(text.ends_with(api::PhraseOf(api::Reason::kQueueFull))) << text;
  }
}

}  // namespace
}  // namespace rasputin::server
