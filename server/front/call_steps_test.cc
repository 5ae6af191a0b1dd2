// Tests that calls learn where they have waited, also if they share requests or never get an
// answer.

#include <chrono>
#include <optional>
#include <string>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/ports/call_timeline.h"
#include "server/front/routing/forward_frame.h"
#include "server/front/tasks/waits.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using range::Phase;
using std::chrono::milliseconds;

Task<uint64_t> CallAfterPause(Scheduler* scheduler) {
  co_await scheduler->Sleep(Duration());
  co_return scheduler->call();
}

Task<uint64_t> CallInShield(TaskGroup* owner) {
  co_return co_await Shield(owner, CallAfterPause(owner->scheduler()));
}

// Store 2 leads the keys below "m", and store 3 the others. Store 1 takes the calls. A fake store
// names no phase, so a request that it holds stays in admission.
class CallSteps : public testing::Test {
 protected:
  CallSteps() {
    EXPECT_TRUE(cluster_.Call(1, Rpc::kKvSet, SetOf("a")).ok());
    cluster_.SplitSilently(api::FullKey(2, "m"), 50);
    cluster_.SetLeader(2, 2);
    cluster_.SetLeader(50, 3);
    for (const uint64_t range : {2, 50}) cluster_.TellObservers(range);
    cluster_.Settle();
  }

  static kv::v1::SetRequest SetOf(const std::string& key) {
    kv::v1::SetRequest request;
    request.set_key(key);
    return request;
  }
  void Start(Rpc method, const google::protobuf::MessageLite& request, FakeCall* call,
             uint64_t store = 1, Duration timeout = std::chrono::seconds(10)) {
    call->timeline.emplace(cluster_.now.boot);
    cluster_.Start(store, method, request.SerializeAsString(), call, timeout);
  }
  void Wait(Duration time) {
    cluster_.Settle();
    cluster_.Advance(time);
  }
  CallTimeline::Summary Summary(const FakeCall& call) const {
    return call.timeline->Summarize(cluster_.now.boot);
  }

  FakeCluster cluster_;
};

TEST_F(CallSteps, CombinedSetsInheritThePhasesOfTheirBatchAndKeepTheirKeys) {
  for (const uint64_t store : {1, 2}) {
    const uint64_t batches = cluster_.requests_executed(kv::Operation::kBatch);
    cluster_.stores_that_hold = {2};
    FakeCall first;
    FakeCall second;
    Start(Rpc::kKvSet, SetOf("c"), &first, store);
    Start(Rpc::kKvSet, SetOf("b"), &second, store);
    Wait(milliseconds(700));
    cluster_.Release(2);
    cluster_.RunUntilDone(second);
    EXPECT_EQ(cluster_.requests_executed(kv::Operation::kBatch), batches + 1);
    EXPECT_EQ(Summary(first).place.key, "c");
    EXPECT_EQ(Summary(second).place.key, "b");
    EXPECT_EQ(Summary(second).place.store, 2u);
    EXPECT_GE(Summary(second).times[Phase::kAdmission], milliseconds(690));
  }
}

TEST_F(CallSteps, RefusalsForALockCountWithTheirPauses) {
  cluster_.intercept = [](StoreId, const range::Request& request) {
    std::optional<range::Response> refusal;
    if (request.operation == kv::Operation::kSet) refusal = range::Refuse(range::Outcome::kLocked);
    if (refusal.has_value()) refusal->retry_after = milliseconds(50);
    return refusal;
  };
  FakeCall call;
  Start(Rpc::kKvSet, SetOf("a"), &call, 1, milliseconds(1000));
  cluster_.RunUntilDone(call);
  EXPECT_GE(Summary(call).times[Phase::kLocks], milliseconds(800));
  EXPECT_EQ(Summary(call).times.last, Phase::kLocks);
}

TEST_F(CallSteps, ALeaderThatNeverFinishesSaysWhyAndASilentOneCountsAsRouting) {
  cluster_.stores_that_hold = {2};
  cluster_.held = {{3, 1}};
  FakeCall stuck;
  FakeCall unheard;
  Start(Rpc::kKvSet, SetOf("a"), &stuck, 1, milliseconds(900));
  Start(Rpc::kKvSet, SetOf("z"), &unheard, 1, milliseconds(900));
  cluster_.RunUntilDone(stuck);
  cluster_.RunUntilDone(unheard);
  EXPECT_EQ(Summary(stuck).times.last, Phase::kAdmission);
  EXPECT_GE(Summary(stuck).times[Phase::kAdmission], milliseconds(800));
  EXPECT_EQ(Summary(unheard).times.last, Phase::kRouting);
  EXPECT_GE(Summary(unheard).times[Phase::kRouting], milliseconds(800));
}

TEST_F(CallSteps, AnAbandonedCommitShowsTheRangeThatHasNotVoted) {
  txn::v1::CommitRequest commit;
  for (const char* key : {"a", "z"}) commit.add_operations()->mutable_set()->set_key(key);
  cluster_.stores_that_hold = {3};
  FakeCall call;
  Start(Rpc::kTxnCommit, commit, &call);
  Wait(milliseconds(700));
  cluster_.front(1).ReportUnderWay(cluster_.now);
  cluster_.front(1).Cancel(call.id);
  EXPECT_EQ(Summary(call).times.last, Phase::kAdmission);
  EXPECT_EQ(Summary(call).place.range, 50u);
  EXPECT_EQ(Summary(call).place.key, "z");
}

TEST_F(CallSteps, AMessageOfAPipelineHasTheKeyOfItsSlowOperation) {
  kv::v1::PipelineRequest message;
  for (const char* key : {"a", "z"}) {
    auto* operation = message.add_operations();
    operation->set_id(message.operations_size());
    *operation->mutable_set() = SetOf(key);
  }
  cluster_.stores_that_hold = {3};
  FakeCall call;
  Start(Rpc::kKvPipeline, message, &call);
  Wait(milliseconds(700));
  cluster_.Release(3);
  cluster_.RunUntilDone(call);
  EXPECT_EQ(Summary(call).place.key, "z");
}

TEST(CallOfTask, PassesThroughAShieldAndNotToOtherTasksOfItsOwner) {
  Scheduler scheduler;
  TaskGroup owner(&scheduler);
  TaskGroup of_call(&scheduler, /*is_of_call=*/true, /*call=*/7);
  std::optional<uint64_t> shielded;
  std::optional<uint64_t> own;
  of_call.Spawn(StoreResult(CallInShield(&owner), &shielded));
  owner.Spawn(StoreResult(CallAfterPause(&scheduler), &own));
  scheduler.Run(ClockReading());
  EXPECT_EQ(shielded, 7u);
  EXPECT_EQ(own, 0u);
}

TEST_F(CallSteps, AFastCallHasNoStep) {
  FakeCall call;
  Start(Rpc::kKvSet, SetOf("a"), &call);
  cluster_.RunUntilDone(call);
  EXPECT_EQ(Summary(call).place.range, 0u);
}

TEST(ForwardedPhases, SurviveAFrameAndMayBeAbsent) {
  ForwardReply reply;
  EXPECT_EQ(ToFrame(reply).phases, "");
  EXPECT_FALSE(FromFrame(ToFrame(reply)).phases.has_value());
  reply.phases.emplace()[Phase::kLocks] = milliseconds(300);
  reply.phases->last = Phase::kReplication;
  const range::PhaseTimes times = FromFrame(ToFrame(reply)).phases.value();
  EXPECT_EQ(times.spent, reply.phases->spent);
  EXPECT_EQ(times.last, Phase::kReplication);
}

}  // namespace
}  // namespace rasputin::server
