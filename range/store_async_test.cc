// Leader-only acknowledgements in whole stores: when they are given, and how their loss is counted.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "range/store.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::range {
namespace {

using kv::Operation;

constexpr uint64_t kRange = 2;
constexpr uint64_t kWindowBytes = 4096;

struct Call final : Completion {
  void Done(Response answer) override {
    EXPECT_FALSE(response.has_value()) << "answered twice";
    response = std::move(answer);
  }
  kv::v1::SetResponse set() const {
    kv::v1::SetResponse set;
    if (response.has_value()) CHECK(set.ParseFromString(std::string(response->body)));
    return set;
  }
  bool early() const { return set().early(); }
  Outcome outcome() const { return response.has_value() ? response->outcome : Outcome(); }

  std::optional<Response> response;
};

// Store 1 leads, and its entries do not reach the others until Connect.
class LeaderOnlyAcks : public testing::Test {
 protected:
  static TestClusterOptions Options() {
    TestClusterOptions options;
    options.stores = 4;
    options.complete_flushes = true;
    options.store.async_window_bytes = kWindowBytes;
    options.store.flush_bytes = 16 << 10;
    options.store.log_retain_sizes = 0;
    options.store.log_retain_bytes = options.store.log_retain_dead_bytes = 1024;
    return options;
  }

  void SetUp() override { LeadAndCut(); }
  void LeadAndCut() {
    ASSERT_TRUE(steps_.Lead(range_, 1));
    cluster_.RunFor(200);
    ASSERT_TRUE(Set("safe").early());
    cluster_.RunFor(10);
    cluster_.drop = [](const consensus::Message& sent) { return sent.from_store == StoreId(1); };
  }
  void Connect() {
    cluster_.drop = nullptr;
    cluster_.RunFor(1000);
  }

  const Call& Submit(Operation operation, const std::string& body, uint64_t sequence = 0,
                     bool early = true) {
    Request request;
    request.range = RangeId(range_);
    request.generation = Generation(steps_.Of(range_).generation());
    request.operation = operation;
    request.first_key = request.last_key = DefaultKey("x");
    request.body = body;
    request.early = early;
    const auto now_ms = static_cast<uint64_t>(cluster_.Now().wall_us / 1000);
    if (sequence != 0) request.id = kv::RequestId{7, sequence, 0, now_ms};
    request.completion = &calls_.emplace_back();
    cluster_.store(cluster_.Leader(range_)).Submit(cluster_.Now(), std::move(request));
    cluster_.RunFor(10);
    return calls_.back();
  }
  const Call& Set(const std::string& value, uint64_t sequence = 0, bool early = true) {
    return Submit(Operation::kSet, SetBody("x", value), sequence, early);
  }
  const Call& Batch(uint64_t sequence, const std::vector<uint32_t>& positions, bool early = true) {
    kv::v1::BatchRequest batch;
    for (const uint32_t position : positions) {
      kv::v1::BatchOperation* operation = batch.add_operations();
      operation->mutable_set()->set_key("x");
      operation->set_position(position);
    }
    return Submit(Operation::kBatch, batch.SerializeAsString(), sequence, early);
  }
  const Call& Get(uint64_t at_least_version) {
    kv::v1::GetRequest get;
    get.set_key("x");
    get.set_at_least_version(at_least_version);
    return Submit(Operation::kGet, get.SerializeAsString());
  }

  // Store 1 dies with three leader-only sets and one that waits, and another store takes over.
  void LoseThree() {
    ASSERT_TRUE(Set("lost").early());
    ASSERT_EQ(Batch(0, {0, 1}).outcome(), Outcome::kOk);
    Set("waits", 0, false);
    cluster_.Crash(1);
    cluster_.drop = nullptr;
    ASSERT_EQ(steps_.Value(range_, "x"), "safe");
  }
  void Reboot() {
    cluster_.Crash(1);
    cluster_.Restart(1);
  }
  LeaderOnlyCounters Counters() { return cluster_.store(1).counters().early; }
  LeaderOnlyCounters Settled() {
    EXPECT_TRUE(cluster_.RunUntil([&] { return Counters().in_doubt == 0; }));
    return Counters();
  }

  std::deque<Call> calls_;
  TestCluster cluster_{Options()};
  MergeSteps steps_{&cluster_};
  uint64_t range_ = kRange;
};

TEST_F(LeaderOnlyAcks, WaitForTheLeadersDisk) {
  cluster_.StallLog(1, true);
  const Call& set = Set("new");
  EXPECT_FALSE(set.response);
  cluster_.StallLog(1, false);
  cluster_.RunFor(2);
  EXPECT_TRUE(set.early());
}

TEST_F(LeaderOnlyAcks, AreNotGivenToOtherWrites) {
  EXPECT_FALSE(Set("quorum", 0, false).response);
  EXPECT_FALSE(Submit(Operation::kDelete, GetBody("x")).response);
  EXPECT_FALSE(Submit(Operation::kSet, "malformed").response);
  EXPECT_TRUE(Set("new").early());
}

TEST_F(LeaderOnlyAcks, AreReadOnlyWhenCommitted) {
  const Call& get = Get(Set("new").set().version());
  EXPECT_EQ(steps_.Value(kRange, "x"), "safe");
  EXPECT_FALSE(get.response);
  Connect();
  EXPECT_EQ(ValueOf(get.response.value_or(Response())), "new");
}

TEST_F(LeaderOnlyAcks, AReadOfALostVersionEndsWithTheOlderValue) {
  const uint64_t version = Set("lost").set().version();
  LoseThree();
  EXPECT_EQ(ValueOf(Get(version).response.value_or(Response())), "safe");
  EXPECT_EQ(Get(version + (uint64_t{60'000} << 16)).outcome(), Outcome::kClocksDiffer);
}

TEST_F(LeaderOnlyAcks, AreNotGivenBehindASplit) {
  Submit(Operation::kSplit, SplitBody(DefaultKey("y"), 3, 2), 0, false);
  const Call& set = Set("new");
  Connect();
  EXPECT_EQ(set.outcome(), Outcome::kRangeMismatch);
  EXPECT_TRUE(Set("again").early());
}

TEST_F(LeaderOnlyAcks, AreNotGivenBehindAChangeOfMembers) {
  const ReplicaChange change{ReplicaChange::Kind::kAddLearner, StoreId(4), {}};
  ASSERT_TRUE(cluster_.store(1)
                  .ChangeReplicas(cluster_.Now(), RangeId(kRange), Generation(1), change,
                                  &calls_.emplace_back())
                  .ok());
  const Call& first = Set("first");
  const Call& second = Set("second");
  Connect();
  EXPECT_EQ(first.outcome(), Outcome::kRangeMismatch);
  EXPECT_EQ(second.outcome(), Outcome::kRangeMismatch);
}

TEST_F(LeaderOnlyAcks, AreNotGivenBehindAPrepare) {
  EXPECT_FALSE(Submit(Operation::kPrepare, "", 0, false).response);
  EXPECT_FALSE(Set("new").response);
}

TEST_F(LeaderOnlyAcks, ARepeatWaitsAndGetsTheFirstVersion) {
  const Call& first = Set("new", 5);
  const Call& repeat = Set("new", 5);
  EXPECT_TRUE(first.early());
  EXPECT_FALSE(repeat.response);
  Connect();
  EXPECT_EQ(repeat.set().version(), first.set().version());
  EXPECT_EQ(Set("new", 5).set().version(), first.set().version());
}

TEST_F(LeaderOnlyAcks, AreNotGivenIfTheSessionsMayRefuse) {
  EXPECT_TRUE(Set("new", 1029).early());
  EXPECT_TRUE(Set("overtaken", 1028).early());
  EXPECT_FALSE(Set("forgotten", 5).response);
  EXPECT_FALSE(Batch(10, {1, 1}).response);
  Batch(20, {0, 1}, false);
  EXPECT_FALSE(Set("repeats a part", 21).response);
  Connect();
  EXPECT_TRUE(Set("new", 22).early());
}

TEST_F(LeaderOnlyAcks, EndAtTheSizeAndTheAgeOfTheWindow) {
  const std::string half(kWindowBytes / 2, 'v');
  const consensus::Instant began = cluster_.Now().boot;
  EXPECT_TRUE(Set(half).early());
  EXPECT_FALSE(Set(half).response);
  cluster_.RunFor(900);
  EXPECT_TRUE(Set("young").early());
  cluster_.RunFor(100);
  EXPECT_FALSE(Set("old").response);
  EXPECT_EQ(Counters().window_since, began);
  EXPECT_EQ(Counters().waited, 2U);
  Connect();
  EXPECT_EQ(Counters().window_bytes, 0U);
}

// Kafka loses such records at planned changes of leaders (KAFKA-20554).
TEST_F(LeaderOnlyAcks, SurviveAHandover) {
  ASSERT_TRUE(Set("new").early());
  ASSERT_TRUE(cluster_.store(1).TransferLease(cluster_.Now(), RangeId(kRange), StoreId(2)).ok());
  cluster_.RunFor(100);
  Connect();
  EXPECT_EQ(cluster_.Leader(kRange), 2);
  EXPECT_EQ(steps_.Value(kRange, "x"), "new");
}

// Redis lost such writes when it was stopped under load (redis/redis, report 9693).
TEST_F(LeaderOnlyAcks, SurviveAGracefulStop) {
  ASSERT_TRUE(Set("new").early());
  cluster_.store(1).BeginShutdown(cluster_.Now());
  cluster_.RunFor(100);
  cluster_.drop = nullptr;
  ASSERT_TRUE(cluster_.RunUntil([&] { return !cluster_.store(1).LeadsAny(); }));
  cluster_.Crash(1);
  EXPECT_EQ(steps_.Value(kRange, "x"), "new");
}

TEST_F(LeaderOnlyAcks, ThatSurviveTheirLeaderAreNotCounted) {
  cluster_.drop = [](const consensus::Message& sent) { return sent.to_store == StoreId(1); };
  ASSERT_TRUE(Set("safe").early());
  cluster_.Isolate(1, true);
  LoseThree();
  cluster_.Isolate(1, false);
  cluster_.Restart(1);
  EXPECT_EQ(Counters().in_doubt, 4U);
  EXPECT_EQ(Settled().lost, 3U);
}

TEST_F(LeaderOnlyAcks, AreCountedOnceWheneverTheStoreRestarts) {
  LoseThree();
  cluster_.Restart(1);
  const consensus::Term term = cluster_.store(1).log()->Last(RangeId(kRange)).term;
  ASSERT_TRUE(cluster_.RunUntil(
      [&] { return cluster_.store(1).log()->Last(RangeId(kRange)).term > term; }));
  cluster_.RunFor(1);  // The lost entries are durably overwritten now.
  Reboot();
  EXPECT_EQ(Settled().lost, 3U);
  Reboot();
  EXPECT_EQ(Settled().lost, 3U);
  cluster_.RunFor(3000);
  LeadAndCut();
  LoseThree();
  cluster_.Restart(1);
  EXPECT_EQ(Settled().lost, 6U);
}

TEST_F(LeaderOnlyAcks, AreCountedAfterASnapshot) {
  LoseThree();
  for (const char* key : {"a", "b", "c"}) steps_.Set(kRange, key, std::string(20'000, 'v'));
  cluster_.RunFor(2000);
  cluster_.Restart(1);
  ASSERT_TRUE(
      cluster_.RunUntil([&] { return cluster_.store(1).counters().snapshots_installed > 0; }));
  Reboot();
  EXPECT_EQ(Settled().lost, 3U);
}

TEST_F(LeaderOnlyAcks, AreCountedInAChildThatIsReplayedAndAbsorbed) {
  Connect();
  ASSERT_EQ(steps_.Split(kRange, "m", 3).outcome, Outcome::kOk);
  range_ = 3;
  LeadAndCut();
  LoseThree();
  cluster_.Restart(1);
  ASSERT_TRUE(cluster_.Converges(3));
  cluster_.RunFor(1000);  // A merge needs the support of the restarted store.
  const Response merged = steps_.Merge(kRange, 3);
  ASSERT_EQ(merged.outcome, Outcome::kOk) << merged.message;
  EXPECT_EQ(Settled().lost, 3U);
}

TEST_F(LeaderOnlyAcks, AreCountedByALeaderThatWasOnlyCutOff) {
  ASSERT_TRUE(Set("lost").early());
  cluster_.StallLog(1, true);
  Set("never answered");
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.Leader(kRange) > 1; }));
  cluster_.StallLog(1, false);
  Connect();
  EXPECT_EQ(Settled().lost, 1U);
  EXPECT_EQ(Counters().window_bytes, 0U);
}

TEST_F(LeaderOnlyAcks, AreUnknownToAStoreThatWasReplaced) {
  LoseThree();
  ASSERT_TRUE(cluster_.SetVoters(kRange, {2, 3}));
  cluster_.Restart(1);
  EXPECT_EQ(Settled().unknown, 3U);
  Reboot();
  EXPECT_EQ(Settled().unknown, 3U);
  EXPECT_EQ(Counters().lost, 0U);
}

TEST_F(LeaderOnlyAcks, ADamagedLedgerIsReported) {
  LoseThree();
  cluster_.Restart(1);
  Settled();
  cluster_.Crash(1);
  cluster_.directory(1).Damage("ASYNC", 16, 1);
  EXPECT_TRUE(absl::IsDataLoss(cluster_.TryRestart(1)));
}

}  // namespace
}  // namespace rasputin::range
