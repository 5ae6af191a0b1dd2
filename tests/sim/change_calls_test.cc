// Tests Subscribe, Watch and ReadChanges on three simulated nodes, in staged situations.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/cluster.h"

namespace rasputin::sim {
namespace {

using absl::StatusCode;
using change::v1::SubscribeRequest;
using change::v1::WatchRequest;
using change::v1::WatchResponse;
using server::Rpc;
using Positions = std::vector<std::pair<uint64_t, std::string>>;

// Receives one call. For a subscription it checks the marks.
struct Receiver {
  bool Take(const absl::Cord& page) {
    change::v1::SubscribeResponse response;
    CHECK(response.ParseFromString(std::string(page)));
    EXPECT_GE(response.complete_to(), mark);
    for (const auto& change : response.changes()) {
      EXPECT_GT(change.version(), mark);
      EXPECT_TRUE(wanted.by_key() ||
                  response.partial() == (change.version() > response.complete_to()));
      EXPECT_EQ(change.value().empty(), wanted.keys_only());
      seen.emplace_back(change.version(), change.key());
    }
    mark = response.complete_to();
    partial += response.partial();
    largest = std::max(largest, page.size() - response.position().size());
    return reads;
  }
  StatusCode code() const { return result.value().code; }
  template <typename Response>
  Response As() const {
    CHECK(code() == StatusCode::kOk) << result->message;
    Response response;
    CHECK(response.ParseFromString(std::string(result->body)));
    return response;
  }

  SubscribeRequest wanted;
  std::shared_ptr<FrontStream> stream = std::make_shared<FrontStream>();
  bool reads = true;
  Positions seen;
  uint64_t mark = 0;
  int partial = 0;
  size_t largest = 0;  // It does not count the position.
  std::optional<server::CallResult> result;
};

class ChangeCalls : public testing::Test {
 protected:
  void Boot() {
    options_.front_ends = options_.patient_connections = true;
    options_.store.log_segment_bytes = options_.store.log_reserve_bytes = 256 << 10;
    options_.front.history.subscription_hold = std::chrono::seconds(30);
    options_.sample_interval = kSecond;
    cluster_ = std::make_unique<Cluster>(options_);
    cluster_->Start();
    Run(5 * kSecond);
    leader_ = cluster_->ServingNode(range::RangeId(2));
    CHECK_GE(leader_, 0);
    node_ = (leader_ + 1) % 3;
  }
  void Run(RealTime length = 100 * kMillisecond) { cluster_->RunFor(length); }

  Receiver& Start(int node, Rpc method, const google::protobuf::Message& request,
                  RealTime time_left = 10 * kSecond) {
    Receiver& call = calls_.emplace_back();
    call.stream->page = [&call](const absl::Cord& page) { return call.Take(page); };
    cluster_->node(node).Call(
        method, absl::Cord(request.SerializeAsString()), time_left,
        [&call](FrontAnswer answer) { call.result = std::move(answer.result); }, nullptr,
        call.stream);
    return call;
  }
  Receiver& Await(Receiver& call) {
    while (!call.result.has_value() && call.mark == 0) Run(kMillisecond);
    return call;
  }
  Receiver& Call(Rpc method, const google::protobuf::Message& request) {
    return Await(Start(leader_, method, request));
  }
  Receiver& Subscribe(const SubscribeRequest& request = {}) {
    Receiver& call = Start(node_, Rpc::kChangeSubscribe, request, 3600 * kSecond);
    call.wanted = request;
    return Await(call);
  }
  Receiver& SubscribeAfter(uint64_t mark, bool by_key = false) {
    SubscribeRequest request;
    request.set_after(mark);
    request.set_by_key(by_key);
    return Subscribe(request);
  }
  void Resume(const Receiver& call) {
    call.stream->resumed = true;
    cluster_->node(node_).WakeStreams();
  }
  // Watches one key, or the whole collection if the key is empty.
  Receiver& Watch(const std::string& key, uint64_t after) {
    WatchRequest request;
    request.set_key(key);
    request.set_to_end(key.empty());
    request.set_after(after);
    return Start(node_, Rpc::kChangeWatch, request);
  }
  // Sets the key of each letter, in one transaction. The letters must be in order.
  uint64_t Write(const std::string& letters, uint64_t expires_after_ms = 0) {
    txn::v1::CommitRequest request;
    for (const char letter : letters) {
      kv::v1::SetOperation* set = request.add_operations()->mutable_set();
      set->set_key(std::string(1, letter));
      set->set_value(std::string(100, 'v'));
      set->set_expires_after_ms(expires_after_ms);
    }
    const uint64_t version = Call(Rpc::kTxnCommit, request).As<txn::v1::CommitResponse>().version();
    for (const char letter : letters) written_.emplace_back(version, std::string(1, letter));
    return version;
  }
  void Split(const std::string& key) {
    admin::v1::SplitRangeRequest request;
    request.set_split_key(key);
    ASSERT_EQ(Call(Rpc::kClusterSplitRange, request).code(), StatusCode::kOk);
  }
  const server::SubscriptionCounters& counters() {
    return cluster_->node(node_).front_desk()->counters().subscriptions;
  }
  uint64_t ReadsIn(RealTime length) {
    const uint64_t before = counters().reads;
    Run(length);
    return counters().reads - before;
  }

  ClusterOptions options_;
  server::SubscriptionOptions& limits_ = options_.front.subscriptions;
  std::deque<Receiver> calls_;
  std::unique_ptr<Cluster> cluster_;
  int leader_ = 0;
  int node_ = 0;  // The subscribers and watches are here.
  Positions written_;
};

TEST_F(ChangeCalls, SubscribersShareOneFeedAndALaggardRejoinsIt) {
  limits_.shared_bytes = 1000;
  Boot();
  std::vector<Receiver*> all;
  for (int i = 0; i < 50; ++i) all.push_back(&Subscribe());
  Write("a");
  Run();
  all[0]->reads = false;
  const server::SubscriptionCounters before = counters();
  for (int i = 0; i < 40; ++i) Write("b");
  EXPECT_LE(counters().reads, before.reads + 40);
  EXPECT_LE(counters().bytes, before.bytes + 1000);
  all[0]->reads = true;
  Resume(*all[0]);
  Run();
  EXPECT_EQ(counters().feeds, 1u);
  for (Receiver* one : all) {
    EXPECT_EQ(one->seen, written_);
    one->stream->cancelled = true;
  }
  Run(kSecond);
  EXPECT_EQ(counters().open + counters().feeds + counters().bytes, 0u);
}

class HoldsOfReaders : public ChangeCalls {
 protected:
  HoldsOfReaders() { Boot(); }

  admin::v1::ListHoldsResponse List() {
    Run(2 * kSecond);
    return Call(Rpc::kCollectionListHolds, admin::v1::ListHoldsRequest())
        .As<admin::v1::ListHoldsResponse>();
  }
  uint64_t Snapshot(uint64_t hold_ms) {
    txn::v1::SnapshotRequest request;
    request.add_intervals();
    request.set_hold_ms(hold_ms);
    return Call(Rpc::kTxnSnapshot, request).As<txn::v1::SnapshotResponse>().version();
  }
  bool IsReadable(uint64_t version) {
    kv::v1::GetRequest request;
    request.set_key("a");
    request.set_at(version);
    return Call(Rpc::kKvGet, request).code() == StatusCode::kOk;
  }
  void FillEngines() {
    for (int node = 0; node < 3; ++node) cluster_->node(node).mutable_engine()->SetOutOfSpace(true);
  }
};

class Polls : public HoldsOfReaders {
 protected:
  using Results = std::vector<backup::v1::CursorResult>;

  void Add(const std::string& name, uint64_t id, uint64_t after) {
    backup::v1::Cursor& cursor = *request_.add_cursors();
    cursor.set_collection(name);
    cursor.set_collection_id(id);
    cursor.set_after(after);
  }
  // Moves the cursors on, like a backup.
  Results Poll() {
    Run();
    const auto response = Await(Start(node_, Rpc::kBackupReadChanges, request_))
                              .As<backup::v1::ReadChangesResponse>();
    for (int i = 0; i < response.results_size(); ++i) {
      backup::v1::Cursor& cursor = *request_.mutable_cursors(i);
      if (cursor.after() == 0) cursor.set_after(response.results(i).floor());
      if (response.results(i).complete()) cursor.set_after(response.until());
    }
    return {response.results().begin(), response.results().end()};
  }
  uint64_t Begin() {
    Add("default", 2, 0);
    return Poll()[0].floor();
  }
  void Report(bool running) {
    backup::v1::ReportBackupRequest request;
    request.mutable_backup()->set_name("all");
    request.mutable_backup()->set_running(running);
    ASSERT_EQ(Call(Rpc::kBackupReportBackup, request).code(), StatusCode::kOk);
  }
  // Adds a cursor at the collection's first version, and returns that.
  uint64_t Create(const std::string& name) {
    admin::v1::CreateCollectionRequest request;
    request.set_name(name);
    request.set_type(type::v1::COLLECTION_TYPE_KV);
    const auto made =
        Call(Rpc::kCollectionCreateCollection, request).As<admin::v1::CreateCollectionResponse>();
    Add(name, made.collection().id(), made.collection().created_version());
    return made.collection().created_version();
  }
  void Fill(const std::string& name, int times, size_t bytes) {
    kv::v1::SetRequest request;
    request.set_collection(name);
    request.set_key("k");
    request.set_value(std::string(bytes, 'v'));
    for (int i = 0; i < times; ++i) ASSERT_EQ(Call(Rpc::kKvSet, request).code(), StatusCode::kOk);
  }
  void Drop(const std::string& name) {
    admin::v1::DropCollectionRequest request;
    request.set_name(name);
    ASSERT_EQ(Call(Rpc::kCollectionDropCollection, request).code(), StatusCode::kOk);
  }
  static StatusCode CodeOf(const backup::v1::CursorResult& result) {
    return static_cast<StatusCode>(result.code());
  }

  backup::v1::ReadChangesRequest request_;
};

TEST_F(Polls, AnIdleRangeCostsOneCommandAndNoWait) {
  Split("m");
  Begin();
  Run(2 * kSecond);
  int applied = 0;
  cluster_->set_applied_listener([&](int node, range::RangeId, consensus::Index,
                                     const absl::Cord&) { applied += node == node_; });
  for (int i = 0; i < 10; ++i) {
    const RealTime before = cluster_->scheduler().now();
    EXPECT_TRUE(Poll()[0].complete());
    EXPECT_LT(cluster_->scheduler().now() - before, 200 * kMillisecond);
    Run(2 * kSecond);
  }
  EXPECT_EQ(applied, 30);  // The meta range counts each poll [T-93].
}

TEST_F(Polls, BringTheChangesOfUpToEightRangesInOrder) {
  Begin();
  for (const char* key : {"b", "c", "d", "e", "f", "g", "h"}) {
    Write("acz");
    Split(key);
  }
  const Results eight = Poll();
  Positions seen;
  for (const auto& change : eight[0].changes()) seen.emplace_back(change.version(), change.key());
  EXPECT_EQ(seen, written_);
  Split("i");
  const Results nine = Poll();
  EXPECT_EQ(nine[0].ranges(), 9u);
  EXPECT_FALSE(nine[0].complete());
}

TEST_F(Polls, EachCursorFailsAlone) {
  const uint64_t unheld = Write("a");
  Write("a");
  const uint64_t first = Begin();
  Add("default", 2, unheld);
  request_.mutable_cursors(1)->set_without_changes(true);
  Add("default", 2, first * 2);
  Create("again");
  Drop("again");
  Create("again");
  Create("gone");
  Drop("gone");
  std::vector<StatusCode> codes;
  for (const auto& result : Poll()) codes.push_back(CodeOf(result));
  using enum StatusCode;
  EXPECT_EQ(codes, std::vector({kOk, kOutOfRange, kInvalidArgument, kNotFound, kOk, kNotFound}));
}

TEST_F(Polls, AFullResponseStillCompletesUnchangedCollections) {
  Report(true);
  for (const char* name : {"a", "b", "c", "d", "large", "idle"}) Create(name);
  for (const char* name : {"a", "b", "c", "d"}) Fill(name, 10, 100'000);
  Fill("large", 11, 100'000);
  const Results results = Poll();
  int changes = 0;
  for (const auto& result : results) changes += result.changes_size();
  EXPECT_EQ(changes, 30);
  EXPECT_FALSE(results[4].complete());
  EXPECT_TRUE(results[5].complete());
}

TEST_F(Polls, OnlyARunningBackupHoldsNewCollections) {
  Report(true);
  const uint64_t born = Create("held");
  Fill("held", 3, 1);
  EXPECT_EQ(Create("held"), born);
  Run(29 * kSecond);
  EXPECT_EQ(Poll()[0].changes_size(), 3);
  Run(2 * kSecond);
  EXPECT_EQ(Create("after-silence"), 0u);
  Report(false);
  EXPECT_EQ(Create("after-end"), 0u);
}

TEST_F(Polls, AHeldRangeThatWasDroppedMergesAwayAndCostsNoHistory) {
  Report(true);
  Begin();
  Write("a");
  Create("tenant");
  Write("a");
  Drop("tenant");
  admin::v1::MergeRangesRequest merge;
  merge.set_range_id(2);
  EXPECT_EQ(Call(Rpc::kClusterMergeRanges, merge).code(), StatusCode::kOk);
  EXPECT_EQ(Poll()[0].changes_size(), 2);
}

TEST_F(Polls, AnEndOfHoldsSparesOnlyTheCursorThatKeepsUp) {
  request_.set_hold_ms(600'000);
  const uint64_t first = Begin();
  Add("default", 2, first);
  request_.mutable_cursors(1)->set_without_changes(true);
  Run(70 * kSecond);
  Poll();
  for (int i = 0; i < 2; ++i) {
    Write("a");
    ASSERT_EQ(Call(Rpc::kCollectionEndHolds, admin::v1::EndHoldsRequest()).code(), StatusCode::kOk);
  }
  Write("a");
  const Results results = Poll();
  EXPECT_EQ(results[0].changes_size(), 3);
  EXPECT_EQ(CodeOf(results[1]), StatusCode::kOutOfRange);
  EXPECT_FALSE(IsReadable(first));
}

TEST_F(Polls, AHoldIsInUseUntilThePollsStop) {
  request_.set_hold_ms(600'000);
  const uint64_t first = Begin();
  FillEngines();
  Run(60 * kSecond);
  ASSERT_EQ(List().holds_size(), 1);
  EXPECT_TRUE(List().holds(0).backup());
  EXPECT_TRUE(IsReadable(first));
  Run(60 * kSecond);
  EXPECT_FALSE(IsReadable(first));
}

TEST_F(ChangeCalls, APollBringsTheChangesAfterItsCursor) {
  Boot();
  backup::v1::ReadChangesRequest request;
  request.add_cursors()->set_collection_id(2);
  const auto poll = [&] {
    Run();
    return Call(Rpc::kBackupReadChanges, request).As<backup::v1::ReadChangesResponse>().results(0);
  };
  request.mutable_cursors(0)->set_after(poll().floor());
  Write("ab");
  EXPECT_EQ(poll().changes_size(), 2);
}

TEST_F(HoldsOfReaders, AReleasedHoldLastsOnlyWhileThereIsRoom) {
  const Receiver& reader = Subscribe();
  ASSERT_EQ(List().holds_size(), 1);
  EXPECT_EQ(List().holds(0).subscriptions(), 1u);
  EXPECT_EQ(List().holds(0).store_id(), node_ + 1u);
  reader.stream->cancelled = true;
  EXPECT_TRUE(List().holds(0).released());
  Run(16 * kSecond);
  EXPECT_TRUE(IsReadable(reader.mark));
  FillEngines();
  Run(6 * kSecond);
  EXPECT_EQ(List().holds_size(), 0);
}

TEST_F(HoldsOfReaders, ThoseInUseOutlastAFullDisk) {
  const Receiver& reader = Subscribe();
  const uint64_t version = Snapshot(600'000);
  FillEngines();
  Run(60 * kSecond);
  EXPECT_TRUE(IsReadable(version));
  Run(60 * kSecond);
  EXPECT_FALSE(IsReadable(version));
  EXPECT_FALSE(reader.result.has_value());
}

TEST_F(HoldsOfReaders, ALaterReaderDoesNotBringAnEndedHoldBack) {
  Split("m");
  const uint64_t version = Snapshot(600'000);
  ASSERT_EQ(Call(Rpc::kCollectionEndHolds, admin::v1::EndHoldsRequest()).code(), StatusCode::kOk);
  EXPECT_FALSE(IsReadable(version));
  const uint64_t later = Snapshot(3000);
  EXPECT_EQ(List().holds_size(), 1);
  EXPECT_TRUE(IsReadable(later));
  Run(3 * kSecond);
  EXPECT_EQ(List().holds_size(), 0);
}

TEST_F(HoldsOfReaders, OnlyLargeDeletionsOnFullDisksCostTheHistory) {
  const auto remove = [this](int from, int to) {
    kv::v1::DeleteRequest request;
    for (int i = from; i < to; ++i) {
      request.set_key(std::to_string(i));
      ASSERT_EQ(Call(Rpc::kKvDelete, request).code(), StatusCode::kOk);
    }
  };
  kv::v1::SetRequest set;
  set.set_value(std::string(100'000, 'v'));
  for (int i = 0; i < 31; ++i) {
    set.set_key(std::to_string(i));
    ASSERT_EQ(Call(Rpc::kKvSet, set).code(), StatusCode::kOk);
  }
  const uint64_t version = Snapshot(600'000);
  remove(0, 20);
  FillEngines();
  Run(3 * kSecond);
  remove(20, 30);
  Run();
  EXPECT_TRUE(IsReadable(version));
  remove(30, 31);
  Run();
  EXPECT_FALSE(IsReadable(version));
}

TEST_F(ChangeCalls, AStreamClosesSilentRangesAndFollowsSplitsAndMerges) {
  Boot();
  SubscribeRequest keys;
  keys.set_keys_only(true);
  const Receiver& all = Subscribe(keys);
  Write("az");
  const uint64_t idle_reads = ReadsIn(9 * kSecond);
  Split("m");
  Write("az");
  Write("z");
  Run();
  EXPECT_EQ(all.seen, written_);
  EXPECT_EQ(cluster_->node(node_).store_counters().changes.history_reads, 0u);
  admin::v1::MergeRangesRequest merge;
  merge.set_range_id(2);
  ASSERT_EQ(Call(Rpc::kClusterMergeRanges, merge).code(), StatusCode::kOk);
  Write("az");
  Run(3 * kSecond);
  EXPECT_EQ(all.seen, written_);
  EXPECT_LT(ReadsIn(9 * kSecond), idle_reads * 3 / 2);
}

TEST_F(ChangeCalls, LargeVersionsComeInPartsEvenWhenMemoryIsFull) {
  limits_.response_bytes = 200;
  limits_.response_bytes_max = 300;
  limits_.memory_bytes = 6000;
  options_.store.changes.answer_bytes_max = 400;
  Boot();
  Split("m");
  const Receiver& ordered = Subscribe();
  Receiver& by_key = SubscribeAfter(0, /*by_key=*/true);
  EXPECT_EQ(Subscribe().code(), StatusCode::kResourceExhausted);
  for (const char* letters : {"a", "abcdewxyz", "z", "vwxyz", "abcde"}) Write(letters);
  Run(kSecond);
  EXPECT_EQ(ordered.seen, written_);
  EXPECT_GE(ordered.mark, written_.back().first);
  EXPECT_GT(ordered.partial, 0);
  EXPECT_LE(ordered.largest, 300u);
  std::sort(by_key.seen.begin(), by_key.seen.end());
  EXPECT_EQ(by_key.seen, written_);
}

TEST_F(ChangeCalls, MarksAdvanceWhileIdleAndStayValidForTheHoldOnly) {
  Boot();
  const Receiver& first = Subscribe();
  for (int i = 0; i < 12; ++i) {
    const uint64_t mark = first.mark;
    Run(5 * kSecond);
    ASSERT_GT(first.mark, mark);
  }
  // All that the node sends from here on is lost on the way.
  const uint64_t received = first.mark;
  Write("a");
  Run(25 * kSecond);
  first.stream->cancelled = true;
  node_ = leader_;
  const Receiver& second = SubscribeAfter(received);
  Run();
  EXPECT_EQ(second.seen, written_);
  second.stream->cancelled = true;
  Run(60 * kSecond);
  Write("a");
  EXPECT_EQ(SubscribeAfter(second.mark).code(), StatusCode::kOutOfRange);
}

TEST_F(ChangeCalls, ClientsThatAreSlowOrNeverReadAreEnded) {
  limits_.response_bytes = 1;
  Boot();
  const Receiver& fast = Subscribe();
  Receiver& slow = Subscribe();
  Receiver& deaf = Subscribe();
  slow.reads = deaf.reads = false;
  for (int i = 0; i < 240; ++i) {
    Write("a");
    Run(250 * kMillisecond);
    if (i % 4 == 0) Resume(slow);
    ASSERT_TRUE(i > 100 || counters().open == 3);
  }
  for (const Receiver* one : {&slow, &deaf}) {
    EXPECT_EQ(one->code(), StatusCode::kOutOfRange);
    EXPECT_TRUE(absl::StrContains(one->result->message, "too slow")) << one->result->message;
  }
  EXPECT_EQ(fast.seen, written_);
}

TEST_F(ChangeCalls, AStuckReplicaIsPassedByAndACutOffNodeGivesUp) {
  Boot();
  const Receiver& all = Subscribe();
  cluster_->node(node_).StallEngine(true);
  Write("a");
  Run(4 * kSecond);
  EXPECT_EQ(all.seen, written_);
  cluster_->node(node_).StallEngine(false);
  for (const int step : {1, 2}) cluster_->network().CutBoth(node_, (node_ + step) % 3);
  Run(25 * kSecond);
  EXPECT_EQ(all.code(), StatusCode::kUnavailable);
}

TEST_F(ChangeCalls, ADropEndsSubscriptionsAndWatches) {
  Boot();
  admin::v1::CreateCollectionRequest create;
  create.set_name("jobs");
  create.set_type(type::v1::COLLECTION_TYPE_KV);
  ASSERT_EQ(Call(Rpc::kCollectionCreateCollection, create).code(), StatusCode::kOk);
  SubscribeRequest subscribe;
  subscribe.set_collection("jobs");
  const Receiver& stream = Subscribe(subscribe);
  WatchRequest watch;
  watch.set_collection("jobs");
  watch.set_key("k");
  const Receiver& waiting = Start(node_, Rpc::kChangeWatch, watch);
  Run();
  admin::v1::DropCollectionRequest drop;
  drop.set_name("jobs");
  ASSERT_EQ(Call(Rpc::kCollectionDropCollection, drop).code(), StatusCode::kOk);
  Run(3 * kSecond);
  EXPECT_EQ(stream.code(), StatusCode::kNotFound);
  EXPECT_EQ(waiting.code(), StatusCode::kNotFound);
}

TEST_F(ChangeCalls, AWatchOverRangesMissesNoWriteOfALeaderWithASlowClock) {
  Boot();
  Split("m");
  cluster_->node(node_).clock()->StepWall(-400'000);
  cluster_->node(leader_).TransferLease(range::RangeId(2), range::StoreId(node_ + 1));
  Run(3 * kSecond);
  EXPECT_FALSE(Await(Watch("", 0)).As<WatchResponse>().changed());
  Receiver& first = Watch("", 0);
  Run();
  const uint64_t version = Write("z");
  const auto event = Await(first).As<WatchResponse>();
  EXPECT_TRUE(event.changed());
  EXPECT_GE(event.version(), version);
  Write("a");
  const auto next = Await(Watch("", event.version())).As<WatchResponse>();
  EXPECT_TRUE(next.changed());
  EXPECT_FALSE(Await(Watch("", next.version())).As<WatchResponse>().changed());
  EXPECT_EQ(counters().watches + counters().bytes, 0u);
}

TEST_F(ChangeCalls, ManyWatchesAreRepeatedRarelyAndStillWakeAtOnce) {
  Boot();
  const uint64_t after = Write("k");
  for (int i = 0; i < 300; ++i) Watch("k" + std::to_string(i), after);
  const Receiver& watch = Watch("k", after);
  Run(2 * kSecond);
  const server::FrontCounters& front = cluster_->node(node_).front_desk()->counters();
  const server::FrontCounters before = front;
  Run(3 * kSecond);
  EXPECT_LT(front.forwarded - before.forwarded, 2000u);
  EXPECT_EQ(front.retries, before.retries);
  Write("k");
  Run(10 * kMillisecond);
  EXPECT_TRUE(watch.As<WatchResponse>().changed());
  EXPECT_EQ(counters().watches, 300u);
}

TEST_F(ChangeCalls, AWatchReportsAnExpiryOnce) {
  Boot();
  const Receiver& watch = Watch("k", Write("k", 1000));
  Run(950 * kMillisecond);
  EXPECT_FALSE(watch.result.has_value());
  Run();
  const auto event = watch.As<WatchResponse>();
  EXPECT_TRUE(event.changed());
  EXPECT_FALSE(Await(Watch("k", event.version())).As<WatchResponse>().changed());
}

TEST_F(ChangeCalls, ANodeThatRestartsHoursBehindServesPositions) {
  Boot();
  const uint64_t mark = Subscribe().mark;
  cluster_->node(node_).Kill(KillKind::kProcess);
  cluster_->node(node_).clock()->StepWall(-7200 * kSecond / kMicrosecond);
  cluster_->node(node_).Start();
  Run(3 * kSecond);
  const Receiver& resumed = SubscribeAfter(mark);
  Receiver& watch = Watch("a", mark);
  Write("a");
  Run(kSecond);
  EXPECT_EQ(resumed.seen, written_);
  EXPECT_TRUE(Await(watch).As<WatchResponse>().changed());
  EXPECT_EQ(SubscribeAfter(mark + (uint64_t{7'200'000} << 16)).code(),
            StatusCode::kInvalidArgument);
}

TEST_F(ChangeCalls, AWatchNamesItsHistory) {
  Boot();
  EXPECT_EQ(Await(Watch("a", Write("a") - 1)).As<WatchResponse>().history(), "7/2");
  SubscribeRequest malformed;
  malformed.set_history("7");
  EXPECT_EQ(Subscribe(malformed).code(), StatusCode::kInvalidArgument);
}

TEST_F(ChangeCalls, BadAndSurplusRequestsAreRefused) {
  limits_.subscriptions_max = limits_.watches_max = 1;
  Boot();
  SubscribeRequest backwards;
  backwards.set_start("b");
  backwards.set_end("a");
  EXPECT_EQ(Subscribe(backwards).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(SubscribeAfter(~uint64_t{0}).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Await(Watch(std::string(8193, 'k'), 0)).code(), StatusCode::kInvalidArgument);
  WatchRequest watch;
  EXPECT_EQ(Call(Rpc::kChangeWatch, watch).code(), StatusCode::kInvalidArgument);
  watch.set_end("z");
  watch.set_to_end(true);
  EXPECT_EQ(Call(Rpc::kChangeWatch, watch).code(), StatusCode::kInvalidArgument);
  EXPECT_NE(Subscribe().mark, 0u);
  EXPECT_EQ(Subscribe().code(), StatusCode::kResourceExhausted);
  Watch(std::string(8192, 'k'), 0);
  EXPECT_EQ(Await(Watch("k", 0)).code(), StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace rasputin::sim
