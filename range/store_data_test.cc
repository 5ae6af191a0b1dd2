// Tests with whole stores how replicas close, serve as followers and wait for locks.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/format/key.h"
#include "range/offline/offline_store.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

using kv::Operation;
using storage::v1::TxnVotes;

constexpr uint64_t kLeft = 2;
constexpr uint64_t kRight = 10;
// These flags describe a prepare.
constexpr int kWaits = 1;
constexpr int kOnlyReads = 2;
constexpr int kHoldsLocks = 4;
constexpr int kRanked = 8;  // The rank is the attempt's number.

struct Call final : Completion {
  void Done(Response given) override { response = std::move(given); }
  void OnWaiting() override { waited = true; }

  std::optional<Response> response;
  bool waited = false;
};

StoreOptions WithOwnClocks() {
  StoreOptions options;
  options.follows_fastest_clock = false;
  return options;
}

class StoreDataTest : public testing::Test {
 protected:
  StoreDataTest() {
    steps.Set(kLeft, "k", "old");
    steps.Lead(kLeft, 1);
    cluster.RunFor(2000);
  }

  // Sends a request to `range` at `store`.
  Call* Send(Operation operation, const std::string& key, const std::string& body) {
    Request request;
    request.range = RangeId(range);
    request.generation = Generation(cluster.Descriptor(store, range)->generation());
    request.operation = operation;
    request.first_key = DefaultKey(key);
    request.body = body;
    request.deadline = cluster.Now().boot + timeout;
    request.completion = &calls.emplace_back();
    cluster.store(store).Submit(cluster.NowAt(store), std::move(request));
    return &calls.back();
  }
  Outcome End(Call* call) {
    cluster.RunUntil([call] { return call->response.has_value(); });
    return call->response.value().outcome;
  }
  bool Waits(Call* call) {
    cluster.RunFor(15);
    return !call->response.has_value();
  }
  template <typename Message>
  Message Body(Call* call) {
    EXPECT_EQ(End(call), Outcome::kOk) << call->response->message;
    Message message;
    EXPECT_TRUE(message.ParseFromString(std::string(call->response->body)));
    return message;
  }
  std::string Value(Call* get) { return Body<kv::v1::GetResponse>(get).value(); }
  bool Yes(Call* prepare) { return Body<TxnVotes>(prepare).verdict() == TxnVotes::VERDICT_YES; }

  Call* Set(const std::string& key, const std::string& value) {
    return Send(Operation::kSet, key, SetBody(key, value));
  }
  Call* Get(const std::string& key, uint64_t at = 0, uint64_t staleness_max_ms = 0) {
    kv::v1::GetRequest get;
    get.set_key(key);
    get.set_at(at);
    get.set_staleness_max_ms(staleness_max_ms);
    return Send(Operation::kGet, key, get.SerializeAsString());
  }
  // Closes the range with a protected timestamp, and awaits its locks.
  Call* Close(uint64_t at = 0) {
    storage::v1::CloseCommand close;
    close.set_at(at);
    close.set_await_locks(true);
    close.mutable_hold()->set_holder(1);
    close.mutable_hold()->set_duration_ms(600'000);
    return Send(Operation::kClose, "k", close.SerializeAsString());
  }
  uint64_t Hold() { return Body<storage::v1::CloseResult>(Close()).floor(); }
  void Name(uint64_t attempt, storage::v1::TxnAttempt* name) {
    name->set_client_id(attempt);
    name->set_first_sequence(1);
    name->set_issued_at_ms(Clock() >> 16);
  }
  // The attempt writes its own number.
  Call* Prepare(uint64_t attempt, const std::string& key, int flags = 0) {
    storage::v1::TxnPart part;
    Name(attempt, part.mutable_attempt());
    part.set_home(DefaultKey("a"));
    part.set_waits((flags & kWaits) != 0);
    part.set_holds_locks((flags & kHoldsLocks) != 0);
    if ((flags & kRanked) != 0) part.mutable_attempt()->set_rank(attempt);
    storage::v1::TxnParticipant* participant = part.add_participants();
    participant->set_number(static_cast<uint32_t>(key[0]));
    participant->set_key(DefaultKey(key));
    if ((flags & kOnlyReads) == 0) {
      participant->set_exclusive(true);
      participant->mutable_write()->set_kind(storage::v1::TxnOperation::KIND_SET);
      participant->mutable_write()->set_value(std::to_string(attempt));
    }
    return Send(Operation::kPrepare, key, part.SerializeAsString());
  }
  Call* Resolve(uint64_t attempt, uint64_t ahead_ms = 0) {
    storage::v1::TxnResolve resolve;
    Name(attempt, resolve.mutable_attempt());
    resolve.mutable_outcome()->set_committed_at(Clock(ahead_ms));
    return Send(Operation::kResolve, "k", resolve.SerializeAsString());
  }

  uint64_t Clock(uint64_t ahead_ms = 0) {
    return kv::VersionAfter(cluster.store(store).ClockVersion(cluster.NowAt(store)), ahead_ms);
  }
  ReplicaStatus Status() {
    return *cluster.store(store).DescribeReplica(cluster.Now(), RangeId(range));
  }
  StoreCounters Counters() { return cluster.store(store).counters(); }
  bool ReportsALockWithin(int ms) {
    return cluster.RunUntil(
        [&] { return !cluster.store(store).TakeStaleLocks(cluster.Now()).empty(); }, ms);
  }
  void Stall(bool stalled) {
    cluster.engine(store).FailWrites(stalled ? absl::ResourceExhaustedError("") : absl::OkStatus());
  }

  std::deque<Call> calls;
  TestCluster cluster{TestClusterOptions{3, 4, WithOwnClocks(), false, {}, {}, {}}};
  MergeSteps steps{&cluster};
  int store = 1;
  uint64_t range = kLeft;
  std::chrono::milliseconds timeout{10'000};
};

TEST_F(StoreDataTest, ReadsAtAVersionShareOneCloseAndThenFollowersServeThem) {
  Hold();
  cluster.RunFor(100);
  const uint64_t at = Clock();
  store = 2;
  EXPECT_EQ(End(Get("k", at)), Outcome::kNotLeader);
  store = 1;
  for (uint64_t i = 20; i > 0; --i) Get("k", at - i);
  EXPECT_EQ(Value(Get("k", at)), "old");
  EXPECT_EQ(Counters().closes_on_demand, 1u);
  const uint64_t written = Body<kv::v1::SetResponse>(Set("k", "new")).version();
  cluster.RunFor(3);
  store = 2;
  EXPECT_EQ(Value(Get("k", at)), "old");
  EXPECT_EQ(Value(Get("k", written)), "new") << "the commit is announced at once";
  Call* gone = Get("k", 1);
  ASSERT_EQ(End(gone), Outcome::kHistoryGone);
  EXPECT_EQ(kv::ReadFixed64(std::string(gone->response->body)), Status().versions.horizon);
}

TEST_F(StoreDataTest, AVersionThatNoClockHasReachedDoesNotRaiseTheFloor) {
  const uint64_t floor = Hold();
  EXPECT_EQ(End(Get("k", Clock(500))), Outcome::kClocksDiffer);
  EXPECT_EQ(End(Get("k", ~uint64_t{0})), Outcome::kClocksDiffer);
  EXPECT_EQ(End(Close(Clock(1100))), Outcome::kClocksDiffer);
  EXPECT_EQ(End(Close(~uint64_t{0})), Outcome::kClocksDiffer);
  EXPECT_EQ(Status().versions.floor, floor);
  cluster.SetWallError(2, 400);
  cluster.RunFor(1000);
  EXPECT_EQ(Value(Get("k", Clock(300))), "old");
}

TEST_F(StoreDataTest, AFloorAheadOfTheClockStopsVotesButNeitherWritesNorResolves) {
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  ASSERT_EQ(End(Resolve(1, 3000)), Outcome::kOk);
  EXPECT_EQ(End(Prepare(2, "k")), Outcome::kClocksDiffer);
  EXPECT_EQ(End(Set("k", "v")), Outcome::kOk);
  cluster.RunFor(2000);
  EXPECT_TRUE(Yes(Prepare(2, "k")));
}

TEST_F(StoreDataTest, AnExpiredValueDoesNotComeBackUnderASlowerClock) {
  cluster.SetWallError(2, -450);
  kv::v1::SetRequest set;
  set.set_key("k");
  set.set_value("brief");
  set.set_expires_after_ms(100);
  End(Send(Operation::kSet, "k", set.SerializeAsString()));
  EXPECT_EQ(Value(Get("k")), "brief");
  cluster.RunFor(100);
  EXPECT_EQ(Value(Get("k")), "");
  ASSERT_TRUE(steps.Lead(kLeft, store = 2));
  EXPECT_EQ(Value(Get("k")), "");
}

TEST_F(StoreDataTest, AFollowerThatIsCutOffServesOnlyWithinTheBound) {
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(Value(Get("k", 0, 1000)), "old");
    cluster.RunFor(8);
  }
  EXPECT_EQ(Counters().closes_on_demand, 4u);
  cluster.Isolate(store = 2, true);
  EXPECT_EQ(Value(Get("k", 0, 1000)), "old");
  cluster.RunFor(1000);
  EXPECT_EQ(End(Get("k", 0, 1000)), Outcome::kNotLeader);
  EXPECT_EQ(Value(Get("k", 0, ~uint64_t{0})), "old");
}

TEST_F(StoreDataTest, AFollowerServesChangesOnlyWhileItHearsItsLeader) {
  storage::v1::ChangesRead read;
  read.set_wait_us(300'000);
  read.set_from_version(Hold() + 1);
  End(Set("k", "new"));
  store = 2;
  Call* changes = Send(Operation::kChanges, "", read.SerializeAsString());
  EXPECT_FALSE(Waits(changes));
  EXPECT_NE(Body<storage::v1::ChangesResult>(changes).changes(), "");
  EXPECT_EQ(End(Send(Operation::kWatch, "", "")), Outcome::kNotLeader);
  cluster.Isolate(2, true);
  cluster.RunFor(2000);
  EXPECT_EQ(End(Send(Operation::kChanges, "", read.SerializeAsString())), Outcome::kNotLeader);
}

TEST_F(StoreDataTest, AFollowerThatLagsDoesNotCallANewCollectionDropped) {
  cluster.Isolate(store = 2, true);
  steps.Step(kLeft, Operation::kSplit, SplitBody(CollectionPrefix(3), kRight, 3));
  Request get;
  get.range = RangeId(kLeft);
  get.generation = Generation(Status().descriptor.generation());
  get.operation = Operation::kGet;
  get.first_key = CollectionPrefix(3) + "k";
  EXPECT_EQ(cluster.Call(2, get).outcome, Outcome::kNotLeader);
}

TEST_F(StoreDataTest, AFrozenFollowerServesNothing) {
  steps.Split(kLeft, "g", range = kRight);
  steps.Note(kLeft, kRight);
  ASSERT_EQ(steps.Freeze(kLeft, kRight).outcome, Outcome::kOk);
  cluster.RunFor(5);
  store = 2;
  EXPECT_EQ(End(Get("k", 0, 60'000)), Outcome::kNotLeader);
}

TEST_F(StoreDataTest, AWriteLockHoldsUpItsKeyOutsideTheLog) {
  const uint64_t before = Hold();
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  const consensus::Index last = Status().last;
  Call* get = Get("k");
  Call* scan = Send(Operation::kScan, "", "");
  Call* set = Set("k", "first");
  EXPECT_TRUE(Waits(get) && Waits(scan) && Waits(set) && get->waited && set->waited);
  Call* second = Set("k", "second");
  EXPECT_EQ(Status().last, last);
  EXPECT_EQ(Status().versions.waiting_requests, 4u);
  EXPECT_EQ(Value(Get("k", before)), "old");
  EXPECT_FALSE(Waits(Set("other", "v")));
  store = 2;
  EXPECT_EQ(End(Get("k", 0, 60'000)), Outcome::kNotLeader);
  store = 1;
  Resolve(1);
  EXPECT_EQ(Value(get), "1");
  EXPECT_EQ(Body<kv::v1::ScanResponse>(scan).rows(0).value(), "1");
  EXPECT_EQ(End(second), Outcome::kOk);
  EXPECT_EQ(Value(Get("k")), "second");
}

TEST_F(StoreDataTest, ACommandThatMeetsALockWhenAppliedIsProposedAgain) {
  Prepare(1, "k");
  Call* set = Set("k", "later");
  EXPECT_TRUE(Waits(set));
  EXPECT_EQ(Counters().locks_met_when_applied, 1u);
  Resolve(1);
  EXPECT_EQ(End(set), Outcome::kOk);
  EXPECT_EQ(Value(Get("k")), "later");
}

TEST_F(StoreDataTest, WaitingPreparesEnterTheLogOneByOne) {
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  Call* prepares[] = {Prepare(2, "k", kWaits), Prepare(3, "k", kWaits), Prepare(4, "k", kWaits)};
  uint64_t holder = 1;
  for (Call* prepare : prepares) {
    EXPECT_TRUE(Waits(prepare));
    Resolve(holder++);
    EXPECT_TRUE(Yes(prepare));
  }
  EXPECT_EQ(Counters().locks_met_when_applied, 0u);
}

TEST_F(StoreDataTest, NewReadLocksDoNotStarveAWrite) {
  ASSERT_TRUE(Yes(Prepare(1, "k", kOnlyReads)));
  EXPECT_EQ(Value(Get("k")), "old");
  Call* set = Set("k", "v");
  EXPECT_FALSE(Yes(Prepare(2, "k", kOnlyReads)));
  Call* patient = Prepare(3, "k", kOnlyReads | kWaits);
  EXPECT_TRUE(Waits(patient));
  Resolve(1);
  EXPECT_EQ(End(set), Outcome::kOk);
  EXPECT_TRUE(Yes(patient));
}

TEST_F(StoreDataTest, AnAttemptPassesARequestThatWaitsForIt) {
  ASSERT_TRUE(Yes(Prepare(1, "k", kWaits)));
  kv::v1::BatchRequest both;
  for (const char* key : {"k", "m"}) both.add_operations()->mutable_set()->set_key(key);
  Call* batch = Send(Operation::kBatch, "k", both.SerializeAsString());
  EXPECT_TRUE(Yes(Prepare(1, "m", kWaits)));
  Resolve(1);
  EXPECT_EQ(End(batch), Outcome::kOk);
}

TEST_F(StoreDataTest, AnAttemptWithLocksAwaitsNoLowerRank) {
  ASSERT_TRUE(Yes(Prepare(5, "k", kWaits | kRanked)));
  EXPECT_FALSE(Yes(Prepare(6, "k", kWaits | kRanked | kHoldsLocks)));
  EXPECT_FALSE(Yes(Prepare(1, "k", kWaits | kHoldsLocks)));
  Call* older = Prepare(4, "k", kWaits | kRanked | kHoldsLocks);
  Call* without_locks = Prepare(7, "k", kWaits | kRanked);
  EXPECT_TRUE(Waits(older));
  Resolve(5);
  EXPECT_TRUE(Yes(older));
  EXPECT_TRUE(Waits(without_locks));
  Resolve(4);
  EXPECT_TRUE(Yes(without_locks));
}

TEST_F(StoreDataTest, AnAttemptGivesWayToARankThatItAwaitsThroughAnotherRequest) {
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  Call* ranked = Prepare(2, "k", kWaits | kRanked | kHoldsLocks);
  Resolve(1);
  kv::v1::BatchRequest both;
  for (const char* key : {"k", "m"}) both.add_operations()->mutable_set()->set_key(key);
  Call* batch = Send(Operation::kBatch, "k", both.SerializeAsString());
  Call* behind = Prepare(3, "m", kWaits | kHoldsLocks);
  EXPECT_TRUE(Yes(ranked));
  EXPECT_FALSE(Yes(behind));
  Resolve(2);
  EXPECT_EQ(End(batch), Outcome::kOk);
}

TEST_F(StoreDataTest, WaitingIsBoundedInTimeAndNumber) {
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  timeout = std::chrono::milliseconds(20);
  EXPECT_FALSE(Waits(Get("k")));
  timeout = std::chrono::seconds(10);
  Call* first = Set("k", "v");
  for (int i = 1; i < 1024; ++i) Set("k", "v");
  EXPECT_FALSE(Waits(Set("k", "v")));
  EXPECT_TRUE(Waits(first));
  cluster.RunFor(270);
  EXPECT_FALSE(Waits(first));
  EXPECT_EQ(End(first), Outcome::kLocked);
}

TEST_F(StoreDataTest, LargeAnswersAreNotAllMadeAtOnceAfterALock) {
  End(Set("k", std::string(2 << 20, 'v')));
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  Call* gets[] = {Get("k"), Get("k"), Get("k")};
  storage::v1::TxnResolve undo;
  Name(1, undo.mutable_attempt());
  Send(Operation::kResolve, "k", undo.SerializeAsString());
  EXPECT_EQ(End(gets[1]), Outcome::kOk);
  EXPECT_EQ(End(gets[2]), Outcome::kLocked);
}

TEST_F(StoreDataTest, ACloseAwaitsOnlyTheLocksBeforeIt) {
  Prepare(1, "k");
  Call* close = Close();
  ASSERT_TRUE(Yes(Prepare(2, "m")));
  EXPECT_TRUE(Waits(close));
  const uint64_t committed = Clock(200);
  Resolve(1, 200);
  EXPECT_GT(Body<storage::v1::CloseResult>(close).floor(), committed);
}

TEST_F(StoreDataTest, LocksAreReportedWhenOldOrAwaitedAndByANewLeader) {
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  EXPECT_FALSE(ReportsALockWithin(900));
  EXPECT_TRUE(ReportsALockWithin(300));
  Call* get = Get("k");
  EXPECT_FALSE(ReportsALockWithin(90));
  EXPECT_TRUE(ReportsALockWithin(30));
  ASSERT_TRUE(steps.Lead(kLeft, store = 2));
  EXPECT_EQ(End(get), Outcome::kNotLeader);
  EXPECT_TRUE(ReportsALockWithin(110));
  End(Resolve(1));
  for (store = 1; store <= 2; ++store) {
    EXPECT_FALSE(ReportsALockWithin(200));
    EXPECT_EQ(cluster.store(store).StaleLocksDue(), consensus::Instant::max());
  }
}

TEST_F(StoreDataTest, NothingIsReadWhileAResolveIsNotInTheEngine) {
  std::shared_ptr<const ReadPermit> permit;
  cluster.on_permit = [&permit](const auto& granted) { permit = granted; };
  End(Get("k"));
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  Call* get = Get("k");
  Stall(true);
  Resolve(1);
  EXPECT_TRUE(Waits(get));
  EXPECT_EQ(Status().versions.locks, 0u);
  EXPECT_EQ(permit->floor, ReadPermit::kSuspended);
  EXPECT_EQ(permit->ceiling, Status().versions.floor);
  Stall(false);
  EXPECT_EQ(Value(get), "1");
  EXPECT_EQ(permit->floor, Status().versions.floor);
}

TEST_F(StoreDataTest, LocksAndWindowSurviveSplitMergeMoveAndRestart) {
  const uint64_t before = Hold();
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  Call* set = Set("k", "v");
  steps.Split(kLeft, "g", kRight);
  EXPECT_EQ(End(set), Outcome::kRangeMismatch);
  EXPECT_EQ(Status().versions.locks, 0u);
  ASSERT_EQ(steps.Merge(kLeft, kRight).outcome, Outcome::kOk);
  EXPECT_EQ(Status().versions.locks, 1u);
  ASSERT_TRUE(cluster.AddVoter(kLeft, store = 4));
  EXPECT_EQ(Status().versions.locks, 1u);
  cluster.Crash(4);
  cluster.Restart(4);
  cluster.RunFor(4000);
  ASSERT_TRUE(steps.Lead(kLeft, 4));
  Call* get = Get("k");
  Resolve(1);
  EXPECT_EQ(Value(get), "1");
  EXPECT_EQ(Value(Get("k", before)), "old");
  EXPECT_TRUE(cluster.Converges(kLeft));
}

TEST_F(StoreDataTest, ANewCollectionInheritsNeitherWindowNorLocks) {
  Hold();
  ASSERT_TRUE(Yes(Prepare(1, "k")));
  steps.Step(kLeft, Operation::kSplit, SplitBody(CollectionPrefix(3), kRight, 3));
  EXPECT_EQ(Status().versions.locks, 1u);
  EXPECT_EQ(Status().versions.holds, 1u);
  range = kRight;
  EXPECT_EQ(Status().versions.locks, 0u);
  EXPECT_FALSE(Status().versions.window_open);
}

TEST_F(StoreDataTest, ARangeIsDroppedOnlyWithoutLocks) {
  Hold();
  Prepare(1, "k");
  EXPECT_EQ(End(Send(Operation::kDropRange, "", "")), Outcome::kLocked) << "when applied";
  EXPECT_EQ(End(Send(Operation::kDropRange, "", "")), Outcome::kLocked) << "before the log";
  End(Resolve(1));
  EXPECT_EQ(End(Prepare(2, "m")), Outcome::kLocked);
  EXPECT_EQ(End(Send(Operation::kDropRange, "", "")), Outcome::kOk);
  EXPECT_FALSE(Status().versions.window_open);
  EXPECT_EQ(End(Close()), Outcome::kNotFound);
  EXPECT_EQ(End(Resolve(1)), Outcome::kOk);
}

TEST_F(StoreDataTest, AStoppedStoreListsLocksThatOnlyItsLogHas) {
  ASSERT_TRUE(Yes(Prepare(1, "k")) && Yes(Prepare(2, "m")) && !Yes(Prepare(3, "m")));
  End(Resolve(1));
  const RangeDescriptor descriptor = Status().descriptor;
  cluster.Crash(1);
  StoreOptions options;
  options.log_segment_bytes = options.log_reserve_bytes = 1 << 20;
  const auto offline =
      OfflineStore::Open(options, &cluster.directory(1), &cluster.engine(1), cluster.Now());
  ASSERT_TRUE(offline.ok());
  const auto locks = (*offline)->ListLocks(descriptor);
  ASSERT_TRUE(locks.ok());
  ASSERT_EQ(locks->size(), 1u);
  EXPECT_EQ(locks->front().key, "m");
}

}  // namespace
}  // namespace rasputin::range
