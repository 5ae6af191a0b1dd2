// Tests snapshots, holds, retention, merges and real-time order through the calls of FakeCluster.
// The test plays the ranges' windows itself, so that it sees every close command.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using absl::StatusCode;
using kv::Operation;
using std::chrono::hours;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr uint64_t kLeft = 2;
constexpr uint64_t kMs = 1 << 16;

struct PlayedWindow {
  uint64_t Horizon(uint64_t floor) const {
    uint64_t horizon = floor;
    for (const auto& [holder, hold] : holds) {
      if (hold.until() > floor) horizon = std::min(horizon, hold.from());
    }
    return std::max(since, horizon);
  }

  uint64_t ahead = 0;  // The range's versions are so far ahead of the clock.
  uint64_t since = 0;
  uint64_t retention_ms = 0;
  std::map<uint64_t, storage::v1::Hold> holds;
  std::vector<storage::v1::CloseCommand> commands;
};

FrontOptions Options() {
  FrontOptions options;
  options.history.hold_age_max = hours(2);
  options.history.retention_period = minutes(1);
  return options;
}

template <typename Message>
range::Response Answer(const Message& message) {
  range::Response response;
  response.body = message.SerializeAsString();
  return response;
}

void ExpectError(const FakeCall& call, StatusCode code, const std::string& text) {
  ASSERT_TRUE(call.result.has_value());
  EXPECT_EQ(call.result->code, code);
  EXPECT_NE(call.result->message.find(text), std::string::npos) << call.result->message;
}

class HistoryTest : public ::testing::Test {
 protected:
  HistoryTest() {
    cluster_.now.wall_us = 1'700'000'000'000'000;
    admin::v1::SplitRangeRequest split;
    split.set_split_key("m");
    EXPECT_TRUE(cluster_.Call(1, Rpc::kClusterSplitRange, split).ok());
    right_ = cluster_.RangeOf(api::FullKey(2, "m"))->range_id();
    cluster_.intercept = [this](StoreId store, const range::Request& request) {
      return Play(store, request);
    };
  }

  FakeCall Update(uint64_t retention_ms, bool real_time_order) {
    admin::v1::UpdateCollectionRequest request;
    request.mutable_options()->set_history_retention_ms(retention_ms);
    request.mutable_options()->set_real_time_order(real_time_order);
    return cluster_.Call(1, Rpc::kCollectionUpdateCollection, request);
  }

  static txn::v1::SnapshotRequest SnapshotOf(uint64_t at, const std::string& end = "") {
    txn::v1::SnapshotRequest request;
    request.add_intervals()->set_end(end);
    request.set_at(at);
    return request;
  }
  FakeCall Prolong(uint64_t at) { return cluster_.Call(3, Rpc::kTxnSnapshot, SnapshotOf(at)); }

  uint64_t Clock() { return cluster_.store_port(1)->ClockVersion(cluster_.now); }
  bool Keeps(uint64_t range, uint64_t version) {
    return windows_[range].Horizon(Clock()) <= version;
  }

  std::optional<range::Response> Play(StoreId store, const range::Request& request) {
    const range::RangeDescriptor* range = cluster_.RangeOf(request.first_key);
    if (range->range_id() != request.range.value() ||
        range->generation() != request.generation.value() ||
        cluster_.Leader(range->range_id()) != store.value()) {
      return std::nullopt;
    }
    if (const auto found = answers_.find(request.operation); found != answers_.end())
      return found->second;
    if (request.operation == Operation::kScan) return PlayEndlessScan(request);
    if (request.operation != Operation::kClose) return std::nullopt;
    PlayedWindow& window = windows_[range->range_id()];
    storage::v1::CloseCommand& command = window.commands.emplace_back();
    EXPECT_TRUE(command.ParseFromString(std::string(request.body)));
    const uint64_t floor = std::max(Clock() + window.ahead, command.at());
    window.since = window.Horizon(floor);
    if (command.has_retention()) window.retention_ms = command.retention().duration_ms();
    if (command.has_hold()) {
      storage::v1::Hold& hold = window.holds[command.hold().holder()];
      hold.set_holder(command.hold().holder());
      hold.set_from(command.hold().from());
      hold.set_until(floor + command.hold().duration_ms() * kMs);
    }
    storage::v1::CloseResult result;
    result.set_floor(floor);
    result.set_horizon(window.Horizon(floor));
    for (const auto& [holder, hold] : window.holds) {
      if (hold.until() > floor) *result.mutable_window()->add_holds() = hold;
    }
    return Answer(result);
  }

  range::Response PlayEndlessScan(const range::Request& request) {
    kv::v1::ScanRequest scan;
    EXPECT_TRUE(scan.ParseFromString(std::string(request.body)));
    kv::v1::ScanResponse page;
    page.add_rows()->set_key("a");
    page.set_more(true);
    page.set_resume_key("b");
    page.set_read_version(scan.at());
    range::Response response = Answer(page);
    if (scan.at() != 0 && !Keeps(kLeft, scan.at())) response.outcome = range::Outcome::kHistoryGone;
    return response;
  }

  void Pass(Duration time) {
    while (time > Duration::zero()) {
      const Duration step = std::min<Duration>(time, seconds(5));
      cluster_.now.wall_us += step / microseconds(1);
      cluster_.Advance(step);
      time -= step;
    }
  }

  uint64_t Snapshot(const std::string& end = "") {
    const FakeCall call = cluster_.Call(3, Rpc::kTxnSnapshot, SnapshotOf(0, end));
    EXPECT_TRUE(call.ok()) << call.result->message;
    return call.Body<txn::v1::SnapshotResponse>().version();
  }

  // Starts `scan_`, whose client takes one page for each TakePage.
  void StartScan(uint64_t at) {
    kv::v1::ScanRequest request;
    request.set_at(at);
    request.set_page_rows_max(1);
    scan_.takes_pages = false;
    cluster_.Start(2, Rpc::kKvScan, request.SerializeAsString(), &scan_, hours(9));
    Pass(seconds(1));
  }
  void TakePage() {
    cluster_.front(2).Resume(scan_.id);
    Pass(seconds(1));
  }

  FakeCall Merge() {
    admin::v1::MergeRangesRequest request;
    request.set_range_id(kLeft);
    return cluster_.Call(3, Rpc::kClusterMergeRanges, request);
  }

  FakeCluster cluster_{3, Options()};
  uint64_t right_ = 0;
  std::map<uint64_t, PlayedWindow> windows_;
  std::map<Operation, range::Response> answers_;
  FakeCall scan_;
};

TEST_F(HistoryTest, AMergeDoesNotRelyOnHistoryThatIsAboutToEnd) {
  storage::v1::Hold& foreign = windows_[right_].holds[7];
  foreign.set_holder(7);
  foreign.set_from(Clock());
  foreign.set_until(Clock() + 1000 * kMs);
  const uint64_t version = Snapshot("b");
  EXPECT_TRUE(Merge().ok());
  Pass(seconds(5));
  EXPECT_TRUE(Keeps(right_, version));
}

TEST_F(HistoryTest, ASnapshotIsGivenOnlyWhenEveryRangeIsClosedAtIt) {
  windows_[right_].ahead = 500 * kMs;
  cluster_.intercept = [this](StoreId store, const range::Request& request) {
    if (request.range.value() != kLeft || windows_[kLeft].commands.empty()) {
      return Play(store, request);
    }
    std::optional<range::Response> refusal = range::Response();
    refusal->outcome = range::Outcome::kNotLeader;
    return refusal;
  };
  EXPECT_FALSE(cluster_.Call(3, Rpc::kTxnSnapshot, SnapshotOf(0)).ok());
  EXPECT_EQ(windows_[kLeft].commands.size(), 1u);
}

TEST_F(HistoryTest, ASnapshotIsTheHighestFloorEvenOfARangeThatTheNodeDoesNotKnow) {
  cluster_.SplitSilently(api::FullKey(2, "t"), 9000);
  windows_[9000].ahead = 7;
  EXPECT_EQ(Snapshot(), Clock() + 7);
  for (const uint64_t range : {kLeft, right_, uint64_t{9000}}) {
    EXPECT_TRUE(windows_[range].commands.at(0).await_locks());
    EXPECT_EQ(windows_[range].commands.back().at(), Clock() + (range == 9000 ? 0 : 7));
  }
}

TEST_F(HistoryTest, AHoldLastsItsTimeWhateverItsNodeDoesNext) {
  const uint64_t first = Snapshot();
  Pass(seconds(20));
  Snapshot();
  cluster_.RestartFront(3);
  Pass(seconds(20));
  const uint64_t last = Snapshot();
  Pass(seconds(20));
  EXPECT_TRUE(Keeps(kLeft, first) && Keeps(right_, first));
  const size_t commands = windows_[kLeft].commands.size();
  Pass(minutes(2));
  EXPECT_FALSE(Keeps(kLeft, last));
  EXPECT_EQ(windows_[kLeft].commands.size(), commands);
}

TEST_F(HistoryTest, SnapshotsThatOverlapDoNotKeepTheFirstForEver) {
  const uint64_t first = Snapshot();
  for (int i = 0; i < 4; ++i) {
    Pass(seconds(30));
    Snapshot();
  }
  EXPECT_FALSE(Keeps(kLeft, first));
}

TEST_F(HistoryTest, ThousandsOfClientsShareAFewCommandsAndOneHold) {
  Snapshot();
  kv::v1::ScanRequest request;
  request.set_snapshot(true);
  std::deque<FakeCall> calls(2000);
  for (FakeCall& call : calls) {
    call.takes_pages = false;
    cluster_.Start(3, Rpc::kKvScan, request.SerializeAsString(), &call, hours(1));
  }
  cluster_.Settle();
  Pass(minutes(2));
  for (const FakeCall& call : calls) ASSERT_TRUE(Keeps(right_, call.pages.at(0).read_version()));
  EXPECT_LE(windows_[right_].commands.size(), 9u);
  EXPECT_EQ(windows_[right_].holds.size(), 1u);
}

TEST_F(HistoryTest, AScanLastsWhileItIsUsedUntilTheGreatestAge) {
  StartScan(Snapshot());
  int passed = 0;
  for (; passed < 180 && !scan_.result.has_value(); passed += 5) {
    EXPECT_TRUE(Keeps(right_, scan_.pages.at(0).read_version()));
    Pass(minutes(5));
    TakePage();
  }
  EXPECT_EQ(passed, 130);  // The last renewal covers ten minutes.
  ExpectError(scan_, StatusCode::kOutOfRange, "7200 s (--history-age-max-seconds)");
}

TEST_F(HistoryTest, ShortScansAtAVersionWriteNothingToTheRangesAhead) {
  kv::v1::ScanRequest request;
  request.set_at(Snapshot());
  request.set_limit(3);
  windows_[right_].commands.clear();
  EXPECT_EQ(cluster_.Call(2, Rpc::kKvScan, request).pages.size(), 3u);
  Pass(seconds(1));
  EXPECT_TRUE(windows_[right_].commands.empty());
}

TEST_F(HistoryTest, AStalledScanKeepsItsHoldButCountsAsReleased) {
  StartScan(0);
  Pass(minutes(30));
  EXPECT_EQ(windows_[kLeft].commands.back().hold().in_use_ms(), 0u);
  TakePage();
  EXPECT_EQ(scan_.pages.size(), 2u);
  Pass(minutes(2));
  EXPECT_GT(windows_[kLeft].commands.back().hold().in_use_ms(), 0u);
}

TEST_F(HistoryTest, AFinishedScanKeepsItsVersionForSecondsUnlessItAskedForASnapshot) {
  for (const bool snapshot : {false, true}) {
    kv::v1::ScanRequest request;
    request.set_page_rows_max(1);
    request.set_limit(3);
    request.set_snapshot(snapshot);
    const FakeCall call = cluster_.Call(2, Rpc::kKvScan, request);
    ASSERT_EQ(call.pages.size(), 3u);
    const uint64_t version = call.pages[0].read_version();
    EXPECT_EQ(call.pages[2].read_version(), version);
    for (int second = 0; second < 9; ++second) {
      EXPECT_TRUE(second > 5 || Keeps(right_, version));
      Pass(seconds(1));
    }
    EXPECT_EQ(Keeps(right_, version), snapshot);
  }
}

TEST_F(HistoryTest, TheEndOfAScanLeavesTheHoldsOfOthers) {
  StartScan(0);
  kv::v1::ScanRequest request;
  request.set_page_rows_max(1);
  request.set_limit(3);
  ASSERT_TRUE(cluster_.Call(2, Rpc::kKvScan, request).ok());
  Pass(seconds(30));
  EXPECT_TRUE(Keeps(right_, scan_.pages.at(0).read_version()));
}

TEST_F(HistoryTest, ACancelledScanIsNotRenewed) {
  StartScan(0);
  cluster_.front(2).Cancel(scan_.id);
  Pass(minutes(2));
  EXPECT_FALSE(Keeps(kLeft, scan_.pages.at(0).read_version()));
}

TEST_F(HistoryTest, ASlowReaderCanResumeMinutesAfterItsScanBroke) {
  StartScan(0);
  Pass(seconds(10));
  cluster_.front(2).Cancel(scan_.id);
  Pass(minutes(9));
  EXPECT_TRUE(Keeps(kLeft, scan_.pages.at(0).read_version()));
  Pass(minutes(3));
  EXPECT_FALSE(Keeps(kLeft, scan_.pages.at(0).read_version()));
}

TEST_F(HistoryTest, AScanWhoseSnapshotFindsNoRoomNamesTheWayOut) {
  answers_[Operation::kClose].outcome = range::Outcome::kOverloaded;
  kv::v1::ScanRequest request;
  request.set_page_rows_max(1);
  ExpectError(cluster_.Call(2, Rpc::kKvScan, request), StatusCode::kResourceExhausted, "each_page");
}

TEST_F(HistoryTest, ASnapshotCannotBeProlongedForEver) {
  const uint64_t version = Snapshot();
  for (int minute = 0; minute < 120; ++minute) {
    Pass(minutes(1));
    ASSERT_TRUE(Prolong(version).ok());
  }
  Pass(minutes(1));
  ExpectError(Prolong(version), StatusCode::kOutOfRange, "--history-age-max-seconds");
  Pass(minutes(1));
  EXPECT_FALSE(Keeps(kLeft, version));
}

TEST_F(HistoryTest, AskingForLostHistoryKeepsNothing) {
  const uint64_t then = Clock();
  const FakeCall call = Prolong(then - kMs);
  ExpectError(call, StatusCode::kOutOfRange, "is gone");
  EXPECT_EQ(call.Detail().oldest_version(), then);
  Pass(seconds(1));
  EXPECT_FALSE(Keeps(kLeft, then));
}

TEST_F(HistoryTest, WrongRequestsAreRefused) {
  ExpectError(Prolong(UINT64_MAX), StatusCode::kInvalidArgument, "in the future");
  ExpectError(Update(UINT64_MAX, false), StatusCode::kInvalidArgument, "100 years");
  txn::v1::SnapshotRequest request;
  const auto call = [&] { return cluster_.Call(1, Rpc::kTxnSnapshot, request); };
  ExpectError(call(), StatusCode::kInvalidArgument, "no intervals");
  request.add_intervals()->set_collection("absent");
  ExpectError(call(), StatusCode::kNotFound, "'absent'");
  request.set_hold_ms(600'001);
  ExpectError(call(), StatusCode::kInvalidArgument, "hold_ms");
  for (int i = 0; i < 1024; ++i) request.add_intervals();
  ExpectError(call(), StatusCode::kInvalidArgument, "1024");
}

TEST_F(HistoryTest, ACallBehindASlowOneEndsAtItsOwnDeadline) {
  Snapshot();
  cluster_.SetLeader(right_, 0);
  FakeCall slow, quick;
  cluster_.Start(3, Rpc::kTxnSnapshot, SnapshotOf(0).SerializeAsString(), &slow, seconds(50));
  cluster_.Settle();
  cluster_.Start(3, Rpc::kTxnSnapshot, SnapshotOf(0).SerializeAsString(), &quick, seconds(1));
  Pass(seconds(1));
  ExpectError(quick, StatusCode::kDeadlineExceeded, "in time");
  cluster_.SetLeader(right_, 2);
  cluster_.RunUntilDone(slow);
  EXPECT_TRUE(slow.ok());
}

TEST_F(HistoryTest, ARetentionIsInForceWithTheAnswerOrIsRepaired) {
  ASSERT_TRUE(Update(5000, false).ok());
  EXPECT_EQ(windows_[right_].retention_ms, 5000u);
  ASSERT_TRUE(Update(0, false).ok());
  EXPECT_EQ(windows_[right_].retention_ms, 0u);
  cluster_.SetLeader(right_, 0);
  ExpectError(Update(7000, false), StatusCode::kUnknown, "the options are stored");
  cluster_.SetLeader(right_, 1);
  Pass(minutes(2));
  EXPECT_EQ(windows_[right_].retention_ms, 7000u);
}

TEST_F(HistoryTest, AMergeWaitsUntilTheHoldsHaveMovedIntoBothWindows) {
  Snapshot("c");
  Pass(seconds(1));
  ExpectError(Merge(), StatusCode::kFailedPrecondition, "needs history of range 2");
  uint64_t held = 0;
  for (int i = 0; i < 4; ++i) {
    Pass(seconds(30));
    held = Snapshot("c");
  }
  Pass(seconds(1));
  EXPECT_TRUE(Merge().ok());
  EXPECT_TRUE(Keeps(right_, held));
}

TEST_F(HistoryTest, ASnapshotOfBothRangesDoesNotHinderTheirMerge) {
  windows_[right_].ahead = 7;
  Snapshot();
  Pass(seconds(1));
  EXPECT_TRUE(Merge().ok());
}

TEST_F(HistoryTest, ADropThatMeetsLocksSaysThatItHasBegun) {
  admin::v1::CreateCollectionRequest create;
  create.set_name("new");
  create.set_type(type::v1::COLLECTION_TYPE_KV);
  create.mutable_options()->set_history_retention_ms(9);
  ASSERT_TRUE(cluster_.Call(1, Rpc::kCollectionCreateCollection, create).ok());
  EXPECT_EQ(windows_.rbegin()->second.retention_ms, 9u);
  admin::v1::DropCollectionRequest drop;
  drop.set_name("new");
  answers_[Operation::kDropRange].outcome = range::Outcome::kLocked;
  ExpectError(cluster_.Call(1, Rpc::kCollectionDropCollection, drop), StatusCode::kAborted,
              "has begun");
  answers_.clear();
  EXPECT_TRUE(cluster_.Call(1, Rpc::kCollectionDropCollection, drop).ok());
}

TEST_F(HistoryTest, CombinedSetsKeepTheirOwnTimesToLive) {
  Snapshot();
  kv::v1::BatchRequest batch;
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    (void)batch.ParseFromString(std::string(request.body));
    return range::Response();
  };
  kv::v1::PipelineRequest pipeline;
  for (const uint64_t ttl : {0, 300}) {
    kv::v1::SetRequest* set = pipeline.add_operations()->mutable_set();
    set->set_key(std::to_string(ttl));
    set->set_expires_after_ms(ttl);
  }
  cluster_.Call(3, Rpc::kKvPipeline, pipeline);
  ASSERT_EQ(batch.operations_size(), 2);
  EXPECT_EQ(batch.operations(0).set().expires_after_ms(), 0u);
  EXPECT_EQ(batch.operations(1).set().expires_after_ms(), 300u);
}

TEST_F(HistoryTest, InRealTimeOrderEveryAnswerOfAnyNodeWaitsForItsVersion) {
  Snapshot();
  range::ReadPermit permit;
  permit.collection_id = 2;
  EXPECT_TRUE(cluster_.front(3).AllowsDirectGets(permit));
  ASSERT_TRUE(Update(0, true).ok());
  EXPECT_FALSE(cluster_.front(3).AllowsDirectGets(permit));
  const uint64_t version = Clock() + 5 * kMs;
  windows_[right_].ahead = 5 * kMs;
  kv::v1::BatchResponse results;
  results.add_results()->mutable_set()->set_version(version);
  answers_[Operation::kBatch] = Answer(results);
  answers_[Operation::kSet] = Answer(results.results(0).set());
  kv::v1::GetResponse absent;
  absent.set_read_version(version);
  answers_[Operation::kGet] = Answer(absent);
  kv::v1::DeleteResponse deleted;
  deleted.set_version(version);
  answers_[Operation::kDelete] = Answer(deleted);
  kv::v1::ScanResponse page;
  page.set_read_version(version);
  answers_[Operation::kScan] = Answer(page);

  kv::v1::GetRequest key;  // Sets, deletes and scans have their key in the same field.
  key.set_key("x");
  kv::v1::BatchRequest batch;
  for (const char* one : {"a", "z"}) batch.add_operations()->mutable_set()->set_key(one);
  std::deque<FakeCall> calls;
  for (const Rpc method : {Rpc::kKvGet, Rpc::kKvSet, Rpc::kKvDelete, Rpc::kKvScan}) {
    cluster_.Start(3, method, key.SerializeAsString(), &calls.emplace_back());
  }
  cluster_.Start(3, Rpc::kKvBatch, batch.SerializeAsString(), &calls.emplace_back());
  cluster_.Start(3, Rpc::kTxnSnapshot, SnapshotOf(0).SerializeAsString(), &calls.emplace_back());
  cluster_.Settle();
  Pass(milliseconds(6));
  for (const FakeCall& call : calls) EXPECT_FALSE(call.result.has_value());
  Pass(microseconds(1));
  for (const FakeCall& call : calls) EXPECT_TRUE(call.ok());

  absent.set_read_version(version + 3'600'000 * kMs);
  answers_[Operation::kGet] = Answer(absent);
  EXPECT_TRUE(cluster_.Call(3, Rpc::kKvGet, key).ok()) << "a wrong clock costs only the order";
}

}  // namespace
}  // namespace rasputin::server
