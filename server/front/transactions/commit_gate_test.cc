// Tests commit_gate.h through whole commits, while ranges are slow or down.

#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_replace.h"
#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "server/front/transactions/testing/commit_bench.h"

namespace rasputin::server {
namespace {

class Gate : public CommitBench {
 protected:
  // Only node 2 is cut off from the last range.
  static bool IsForLastRange(const Message& message) {
    return message.asker == 2 && !message.reply.has_value() &&
           message.request.payload.first_key >= api::FullKey(2, "p");
  }

  void Renew() {
    Restart(2);
    LearnRoutes(2);
    RunFor(50);
    sent_.clear();
  }
  // Each commit has its number in place of `#`.
  std::vector<FakeCall*> StartMany(int count, const std::string& steps) {
    std::vector<FakeCall*> calls;
    for (int i = 0; i < count; ++i)
      calls.push_back(&Start(2, Txn(absl::StrReplaceAll(steps, {{"#", std::to_string(i)}}))));
    return calls;
  }
  static int64_t Count(const std::vector<FakeCall*>& calls, const std::string& shown) {
    return absl::c_count_if(calls, [&](const FakeCall* call) { return Show(*call) == shown; });
  }
  void AwaitAll(const std::vector<FakeCall*>& calls) {
    for (FakeCall* call : calls) Await(*call);
  }
};

TEST_F(Gate, KeepsABurstAtItsNodeWhileTheRangesDoNotVote) {
  ForbidGroups();
  holds_ = [](const Message& m) { return m.request.payload.operation == Operation::kPrepare; };
  const auto calls = StartMany(300, "a#=1 i#=1");
  RunFor(100);
  EXPECT_EQ(sent_[Operation::kPrepare], 2 * 64) << "[T-109]";
  holds_ = nullptr;
  AwaitAll(calls);
  EXPECT_EQ(Count(calls, "ok"), 300);
  EXPECT_EQ(Counters(2).aborted, 0u);
}

TEST_F(Gate, TurnsAwayWhatCannotWaitBeforeAnyRangeHearsOfIt) {
  options_.transactions.transactions_max = 200;
  ForbidGroups();
  holds_ = IsForLastRange;
  const auto calls = StartMany(300, "a#=1 q#=1");
  EXPECT_EQ(Commit(2, Txn("b=1 r=1"), 400), "RESOURCE_EXHAUSTED");
  RunFor(20);
  EXPECT_EQ(Count(calls, "RESOURCE_EXHAUSTED"), 300 - 64 - 100) << "a queue gets half of the room";
  EXPECT_EQ(sent_[Operation::kPrepare], 2 * 64);
  holds_ = nullptr;
  AwaitAll(calls);
  EXPECT_EQ(Count(calls, "ok"), 164);
}

TEST_F(Gate, HoldsTheRefusalsOfAFloodBack) {
  options_.transactions.bytes_max = 100'000;
  Renew();
  holds_ = IsForLastRange;
  const auto calls = StartMany(600, "a#=1 q#=1");
  RunFor(1000);
  EXPECT_NEAR(Count(calls, "RESOURCE_EXHAUSTED"), 256 + 100, 5) << "[T-109]";
  holds_ = nullptr;
  AwaitAll(calls);
  EXPECT_EQ(Count(calls, "RESOURCE_EXHAUSTED") + Count(calls, "ok"), 600);
}

TEST_F(Gate, LetsOthersPassTheJobsThatWaitForASilentRange) {
  holds_ = IsForLastRange;
  const auto calls = StartMany(300, "a#=1 q#=1");
  EXPECT_EQ(Commit(2, Txn("b=1 i=1"), 200), "ok");
  holds_ = nullptr;
  AwaitAll(calls);
  EXPECT_EQ(Count(calls, "ok"), 300);
}

TEST_F(Gate, UndoesLocksAtOnceIfARangeHasNoLeaderAndTakesNoneUntilItHasOne) {
  for (const char* steps : {"a=1 q=1", "?b q=1"}) {  // The primary lies in either range.
    unled_ = IsForLastRange;
    FakeCall& call = Start(2, Txn(steps));
    RunFor(300);
    EXPECT_EQ(LockRows(), 0) << "[T-110]";
    const int prepares = sent_[Operation::kPrepare];
    EXPECT_EQ(Commit(2, Txn("b=1 r=1"), 6000), "UNAVAILABLE");
    EXPECT_EQ(sent_[Operation::kPrepare], prepares) << "[T-111]";
    EXPECT_EQ(Commit(2, Txn("a=2 i=2"), 200), "ok");
    unled_ = nullptr;
    EXPECT_EQ(Show(Await(call)), "ok");
    RunFor(50);
  }
}

TEST_F(Gate, DoesNotTakeARangeForDownBecauseAPartThatWasSplitOffIs) {
  RangeId left;
  unled_ = [&](const Message& m) {
    if (IsForLastRange(m)) left = m.request.payload.range;
    return IsForLastRange(m);
  };
  EXPECT_EQ(Commit(2, Txn("a=1 x=1"), 500), "UNAVAILABLE");
  RunFor(5000);  // The probes end.
  Split("u");
  unled_ = [&](const Message& m) { return IsForLastRange(m) && m.request.payload.range != left; };
  EXPECT_EQ(Commit(2, Txn("b=1 q=1")), "ok") << "[T-111]";
  unled_ = nullptr;
}

TEST_F(Gate, KeepsLocksWhileAPrepareMayHaveBeenExecuted) {
  holds_ = [](const Message& m) {
    return m.reply.has_value() && m.reply->response.outcome == range::Outcome::kOk &&
           m.Is(Operation::kPrepare, "q");
  };
  FakeCall& call = Start(2, Txn("a=1 q=1"));
  RunFor(20);
  unled_ = IsForLastRange;
  RunFor(3000);
  EXPECT_EQ(sent_[Operation::kResolve], 0) << "[T-110]";
  holds_ = unled_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "ok");
}

TEST_F(Gate, LeavesRoomBesideTheJobsThatWaitForARangeThatIsDown) {
  options_.transactions.transactions_max = 40;
  Renew();
  unled_ = IsForLastRange;
  EXPECT_EQ(Commit(2, Txn("a=1 q=1"), 500), "UNAVAILABLE");
  const auto calls = StartMany(100, "a#=1 q#=1");
  EXPECT_EQ(Commit(2, Txn("b=1 i=1"), 200), "ok");
  EXPECT_EQ(Count(calls, "no answer"), 10);
  unled_ = nullptr;
  AwaitAll(calls);
  EXPECT_EQ(Count(calls, "ok"), 10);
}

TEST_F(Gate, KeepsOnlyAShortQueueForARangeThatStaysDown) {
  unled_ = IsForLastRange;
  EXPECT_EQ(Commit(2, Txn("a=1 q=1"), 3000), "UNAVAILABLE");
  const auto calls = StartMany(300, "a#=1 q#=1");
  RunFor(20);
  EXPECT_EQ(Count(calls, "RESOURCE_EXHAUSTED"), 300 - 256) << "[T-111]";
  unled_ = nullptr;
  AwaitAll(calls);
  EXPECT_EQ(Count(calls, "ok"), 256);
}

TEST_F(Gate, HoldsFewValuesWhileARangeIsSilentAndStillAnswersAllWithThem) {
  options_.transactions.value_bytes_max = 1 << 20;
  options_.transactions.group_members_max = 1;
  Renew();
  Commit(3, Txn("i=" + std::string(300'000, 'v') + " j=" + std::string(5000, 'v')));
  RunFor(50);
  holds_ = IsForLastRange;
  const auto calls = StartMany(10, "a#=1 i q#=1");
  RunFor(100);
  EXPECT_EQ(Commit(2, Txn("b j"), 200), "ok _ [5000]") << "small values have room of their own";
  EXPECT_EQ(Commit(2, Txn("b i"), 200), "RESOURCE_EXHAUSTED") << "[T-112]";
  const auto reads = StartMany(10, "b i");
  holds_ = nullptr;
  AwaitAll(calls);
  AwaitAll(reads);
  EXPECT_EQ(Count(calls, "ok [300000]"), 10);
  EXPECT_EQ(Count(reads, "ok _ [300000]"), 10);
  EXPECT_GE(Counters(2).aborted, 8u) << "only two had room for their values";
}

}  // namespace
}  // namespace rasputin::server
