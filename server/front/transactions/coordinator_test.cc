// Tests the commit protocol with real front ends and a real store, by holding up single messages.

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "kv/format/key.h"
#include "kv/locks/lock_rows.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/transactions/attempt_numbers.h"
#include "server/front/transactions/testing/commit_bench.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using std::chrono::milliseconds;
using txn::v1::CommitRequest;
using txn::v1::CommitResponse;

class Transactions : public CommitBench {};

TEST_F(Transactions, MeanTheSameInOneRangeAndInSeveral) {
  for (const char* steps : {"a b c", "d i q"}) {
    const std::vector<std::string> keys = absl::StrSplit(steps, ' ');
    const auto run = [&](std::string text) {
      for (char& c : text) c = c >= 'X' && c <= 'Z' ? keys[c - 'X'][0] : c;
      return Commit(2, Txn(text, calls_.size()));
    };
    EXPECT_EQ(run("?X X=1 Y=2 X Z"), "ok _ _");
    EXPECT_EQ(run("?X=1 ?Y=9 Z=3"), "else1");
    EXPECT_EQ(run("?Y=9 X=0 else X Y Z"), "else0 1 2 _");
    EXPECT_EQ(run("?Y=9 X=0 else Z=3 Y"), "else0 2");
    EXPECT_EQ(run("?Y=2 X Z else -X"), "ok 1 3");
    EXPECT_EQ(run("?Z=3 ?Z=3 -X -Y Y Y"), "ok 1 2 2 2");
    EXPECT_EQ(run("-X Y Z"), "ok _ _ 3");
    EXPECT_EQ(Counters(2).in_one_range, 7u);
  }
  EXPECT_EQ(Commit(2, Txn("")), "ok");
}

TEST_F(Transactions, CostTwoEntriesInEachRangeAndShareTheirEnd) {
  ForbidGroups();
  Start(2, Txn("a=1 b=1 i=1 q=1"));
  Start(2, Txn("c=1 j=1 r=1"));
  RunFor(80);
  EXPECT_EQ(sent_[Operation::kPrepare], 6);
  EXPECT_EQ(sent_[Operation::kResolve], 6);
  EXPECT_EQ(sent_[Operation::kEnd], 1);
  EXPECT_EQ(LockRows(), 0);
}

TEST_F(Transactions, WriteAllKeysAtTheVersionOfTheLastVote) {
  HoldRequests(Operation::kPrepare, "i");
  FakeCall& call = Start(2, Txn("a=1 i=1"));
  RunFor(20);
  Commit(3, Txn("i=0"));
  const uint64_t before = LastVersion();
  holds_ = nullptr;
  const uint64_t version = Await(call).Body<CommitResponse>().version();
  EXPECT_GT(version, before);
  CommitRequest same = Txn("?a ?i a i");
  for (auto& comparison : *same.mutable_comparisons()) comparison.set_version(version);
  EXPECT_EQ(Commit(3, same), "ok 1 1");
}

TEST_F(Transactions, AreCommittedByALockResolverAfterAllVotesAndRememberTheirAnswer) {
  Commit(3, Txn("i=old q=gone"));
  RunFor(50);
  HoldReplies(Operation::kPrepare, "i");
  Start(2, Txn("a=1 i i=1 -q", 1));
  RunFor(20);
  Restart(2);
  EXPECT_EQ(Commit(3, Txn("a i q")), "ok 1 1 _");
  EXPECT_EQ(Counters(1).finished_committed, 1u);
  EXPECT_EQ(Commit(3, Txn("a=1 i i=1 -q", 1)), "ok old gone");
}

TEST_F(Transactions, AreUndoneByALockResolverIfAVoteIsMissingAndTheLatePrepareLocksNothing) {
  for (const char* missing : {"a", "i"}) {
    LearnRoutes(2);
    HoldRequests(Operation::kPrepare, missing);
    Start(2, Txn("a=1 i=1"));
    RunFor(20);
    EXPECT_EQ(LockRows(), 1);
    Restart(2);
    EXPECT_EQ(Commit(3, Txn("a i")), "ok _ _");
    holds_ = nullptr;
    RunFor(20);
    EXPECT_EQ(LockRows(), 0);
  }
}

TEST_F(Transactions, KeepTheirOutcomeRowUntilAllLocksAreResolved) {
  HoldRequests(Operation::kResolve, "i");
  EXPECT_EQ(Commit(2, Txn("a=1 i=1")), "ok");
  RunFor(80);
  EXPECT_EQ(LockRows(), 2);
  Restart(2);
  EXPECT_EQ(Commit(3, Txn("a i")), "ok 1 1");
}

TEST_F(Transactions, AreLeftToACoordinatorThatIsAtWork) {
  HoldRequests(Operation::kPrepare, "i");
  FakeCall& slow = Start(2, Txn("a=1 i=1"));
  RunFor(20);
  EXPECT_EQ(Commit(3, Txn("a=2 q=2"), 600), "ABORTED");
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(slow)), "ok");
  EXPECT_EQ(Counters(2).aborted, 0u);
}

TEST_F(Transactions, WithoutAVoteAreNotExecutedOnlyIfThePrimarySaysSo) {
  HoldReplies(Operation::kPrepare, "i");
  EXPECT_EQ(Commit(2, Txn("a=1 i=1"), 300), "DEADLINE_EXCEEDED");
  EXPECT_EQ(Commit(3, Txn("a i")), "ok _ _");
  holds_ = [](const Message& m) {
    return m.asker == 2 && (m.reply || m.Is(Operation::kResolve, "a"));
  };
  EXPECT_EQ(Commit(2, Txn("a=1 i=1"), 300), "UNKNOWN");
  Restart(2);
  EXPECT_EQ(Commit(3, Txn("a i")), "ok 1 1");
}

TEST_F(Transactions, ThatALockResolverCommittedAreNeitherDeniedNorRunAgainByTheirCoordinator) {
  options_.transactions.lock_resolver_patience = milliseconds(0);
  options_.transactions.crowded_sequences = 1024;
  Restart(1);
  Restart(2);
  LearnRoutes(2);
  for (const bool forgets : {false, true}) {
    HoldReplies(Operation::kPrepare, "i");
    FakeCall& call = Start(2, Txn("a=1 i=1 i"), forgets ? 5000 : 900);
    RunFor(20);
    EXPECT_EQ(Commit(3, Txn("-a -i")), "ok 1 1");
    if (forgets) {
      Commit(2, Txn("b=1 j=1"));
      RunFor(1100);
      holds_ = nullptr;
    }
    EXPECT_EQ(Show(Await(call)), forgets ? "UNKNOWN" : "ok _");
    EXPECT_EQ(Counters(2).votes_forgotten, forgets ? 1u : 0u);
    EXPECT_EQ(Commit(3, Txn("a i")), "ok _ _");
  }
}

TEST_F(Transactions, RunOnceIfTheRepeatTakesTheOtherWay) {
  EXPECT_EQ(Commit(2, Txn("?b b=1 f=1", 1)), "ok");
  Split("d");
  EXPECT_EQ(Commit(3, Txn("?b b=1 f=1", 1)), "ok");
  EXPECT_EQ(Counters(3).answers_repeated, 1u);

  // Only the branch that does not run writes the primary.
  const CommitRequest request = Txn("?e e=1 else a=1", 2);
  HoldRequests(Operation::kResolve, "a");
  EXPECT_EQ(Commit(2, request), "ok");
  const uint64_t version = LastVersion();
  MergeFirstTwo();
  Restart(2);
  EXPECT_EQ(Commit(1, request), "ok");
  EXPECT_EQ(LastVersion(), version);
  EXPECT_EQ(Counters(1).in_one_range, 1u);
}

TEST_F(Transactions, RememberAFailedComparison) {
  EXPECT_EQ(Commit(2, Txn("?i=1 a=1", 1)), "else0");
  EXPECT_EQ(Commit(2, Txn("?i=1 a=1 else i", 2)), "else0 _");
  Commit(2, Txn("i=1"));
  EXPECT_EQ(Commit(3, Txn("?i=1 a=1", 1)), "else0");
  EXPECT_EQ(Commit(3, Txn("?i=1 a=1 else i", 2)), "else0 _");
  EXPECT_EQ(Commit(3, Txn("a")), "ok _");
}

TEST_F(Transactions, DoNotReportAFailedComparisonWhileTheirTwinCanCommit) {
  HoldRequests(Operation::kPrepare, "i");
  FakeCall& first = Start(2, Txn("?i=1 a=1", 1));
  RunFor(20);
  FakeCall& second = Start(3, Txn("?i=1 a=1", 1));
  RunFor(20);
  Commit(3, Txn("i=1"));
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(first)), "ok");
  EXPECT_EQ(Show(Await(second)), "ok");
}

TEST_F(Transactions, OfAnotherUserAreNoRepeats) {
  EXPECT_EQ(Commit(2, Txn("a=1 i=1 i", 1)), "ok _");
  Caller other;
  other.client_id_mask = 99;
  caller_ = &other;
  EXPECT_EQ(Commit(2, Txn("a=1 i=1 i", 1)), "ok 1");
}

TEST_F(Transactions, StartOverIfTheFailedComparisonHoldsAgain) {
  holds_ = [&](const Message& m) {
    return Counters(2).aborted == 1 && m.Is(Operation::kPrepare, "i");
  };
  FakeCall& call = Start(2, Txn("?i=1 a=then else a=else"));
  RunFor(30);
  Commit(3, Txn("i=1"));
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "ok");
  EXPECT_EQ(Commit(3, Txn("a")), "ok then");
}

TEST_F(Transactions, CompareIntervalsOverRangesThatTheirNodeDoesNotKnow) {
  Commit(3, Txn("b=1 f=1"));
  CommitRequest request = Txn("?b -a else -a");
  auto* interval = request.mutable_comparisons(0)->mutable_interval();
  interval->set_end("g");
  for (const char* key : {"b", "f"}) {
    auto* row = interval->add_rows();
    row->set_key(key);
    row->set_version(LastVersion());
  }
  EXPECT_EQ(Commit(2, request), "ok _");
  Split("f");
  EXPECT_EQ(Commit(2, request), "ok _");
  interval->clear_end();
  const std::pair<const char*, const char*> steps[] = {
      {"z=1", "else0 _"}, {"-z", "ok _"}, {"f=1", "else0 _"}, {"-f", "else0 _"}};
  for (const auto& [change, expected] : steps) {
    Commit(3, Txn(change));
    EXPECT_EQ(Commit(2, request), expected) << change;
  }
}

TEST_F(Transactions, KeepAnIntervalLockedThroughASplit) {
  CommitRequest request = Txn("?i a=1");
  request.mutable_comparisons(0)->mutable_interval()->set_end("n");
  HoldRequests(Operation::kPrepare, "a");
  FakeCall& call = Start(2, request);
  RunFor(20);
  Split("k");
  EXPECT_EQ(Commit(3, Txn("n=1 m")), "ok _");
  EXPECT_EQ(Commit(3, Txn("j=1"), 200), "ABORTED");
  EXPECT_EQ(Commit(3, Txn("m=1"), 200), "ABORTED");
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "ok");
  RunFor(80);
  EXPECT_EQ(LockRows(), 0);
  EXPECT_EQ(Counters(1).finished_aborted + Counters(1).finished_committed, 0u);
}

TEST_F(Transactions, DoNotCommitAfterARowThatTheySawHasExpired) {
  CommitRequest expiring = Txn("a=1");
  expiring.mutable_operations(0)->mutable_set()->set_expires_after_ms(50);
  Commit(3, expiring);
  HoldRequests(Operation::kPrepare, "i");
  FakeCall& call = Start(2, Txn("?a=1 i=1"));
  RunFor(60);
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "else0");
}

TEST_F(Transactions, HideTheExpiryOfARowThatTheySawWhileTheyCanCommit) {
  CommitRequest expiring = Txn("c=1");
  expiring.mutable_operations(0)->mutable_set()->set_expires_after_ms(50);
  CommitRequest none = Txn("?a");
  none.mutable_comparisons(0)->mutable_interval()->set_end("e");
  kv::v1::GetRequest get;
  get.set_key("c");
  kv::v1::BatchRequest batch;
  batch.add_operations()->mutable_get()->set_key("c");
  batch.add_operations()->mutable_set()->set_key("g");
  for (const bool by_interval : {false, true}) {
    Commit(3, expiring);
    CommitRequest request = Txn(by_interval ? "?b i=1" : "?c=1 i=1");
    if (by_interval) {
      auto* interval = request.mutable_comparisons(0)->mutable_interval();
      interval->set_end("d");
      interval->add_rows()->set_key("c");
      interval->mutable_rows(0)->set_version(LastVersion());
    }
    HoldReplies(Operation::kPrepare, "i");
    FakeCall& call = Start(2, request);
    RunFor(10);
    EXPECT_EQ(Commit(3, Txn("c")), "ok 1");
    RunFor(50);
    FakeCall* readers[] = {&Start(3, Txn("c f=1")), &Start(3, batch, 5000, Rpc::kKvBatch),
                           &Start(3, Txn("c q=1")), &Start(3, get, 5000, Rpc::kKvGet),
                           &Start(3, Txn("c")),     &Start(3, none)};
    RunFor(50);
    EXPECT_EQ(Commit(3, Txn("a d")), "ok _ _");
    for (const FakeCall* reader : readers) EXPECT_FALSE(reader->result.has_value());
    holds_ = nullptr;
    EXPECT_EQ(Show(Await(call)), "ok");
    for (FakeCall* reader : readers) EXPECT_TRUE(Await(*reader).ok());
  }
}

TEST_F(Transactions, JudgeOverlappingIntervalsEachByItself) {
  Commit(3, Txn("b=1 c=1 e=1"));
  const uint64_t version = LastVersion();
  std::mt19937 random(1);
  for (int round = 0; round < 60; ++round) {
    CommitRequest request = Txn(round % 3 == 0 ? "" : round % 3 == 1 ? "-g" : "-q");
    std::string expected;
    for (int i = 0; i < 6; ++i) {
      const auto start = static_cast<char>('a' + random() % 6);
      const auto end = static_cast<char>(start + 1 + random() % static_cast<unsigned>('g' - start));
      request.add_comparisons()->set_key(std::string(1, start));
      auto* interval = request.mutable_comparisons(i)->mutable_interval();
      interval->set_end(std::string(1, end));
      for (const char key : {'b', 'c', 'e'}) {
        if (key < start || key >= end) continue;
        if (random() % 10 == 0) {
          if (expected.empty()) expected = absl::StrCat("else", i);
          continue;
        }
        auto* row = interval->add_rows();
        row->set_key(std::string(1, key));
        row->set_version(version);
      }
    }
    if (expected.empty()) expected = request.operations().empty() ? "ok" : "ok _";
    EXPECT_EQ(Commit(2, request), expected) << request.ShortDebugString();
  }
}

TEST_F(Transactions, DoNotFailASetThatWasCombinedWithOneOfALockedKey) {
  HoldRequests(Operation::kPrepare, "i");
  Start(2, Txn("a=1 i=1"));
  RunFor(10);
  kv::v1::SetRequest set;
  set.set_key("a");
  FakeCall& locked = Start(3, set, 800, Rpc::kKvSet);
  set.set_key("b");
  EXPECT_TRUE(Await(Start(3, set, 800, Rpc::kKvSet)).ok());
  EXPECT_EQ(sent_[Operation::kBatch], 1);
  EXPECT_EQ(Show(Await(locked)), "ABORTED");
}

TEST_F(Transactions, ThatOnlyReadSeeOneState) {
  Commit(3, Txn("a=1 i=1"));
  HoldRequests(Operation::kTxnRead, "i");
  FakeCall& call = Start(2, Txn("a i"));
  RunFor(20);
  Commit(3, Txn("a=2 i=2"));
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "ok 2 2");
  EXPECT_EQ(Counters(2).locked_reads, 0u);
}

TEST_F(Transactions, ThatOnlyReadFindAKeyThatKeepsMovingAway) {
  Commit(3, Txn("a=1"));
  holds_ = [](const Message& m) {
    return m.asker == 2 && m.request.payload.operation == Operation::kTxnRead;
  };
  const auto hold_reads = holds_;
  FakeCall& call = Start(2, Txn("a i"));
  for (int i = 0; i < 40 && !call.result.has_value(); ++i) {
    Commit(3, Txn(i % 2 == 0 ? "-a i=1" : "a=1 -i"));
    HoldRequests(Operation::kTxnRead, i % 2 == 0 ? "i" : "a");
    RunFor(30);
    holds_ = hold_reads;
  }
  EXPECT_TRUE(Show(call) == "ok 1 _" || Show(call) == "ok _ 1") << Show(call);
  EXPECT_GT(Counters(2).locked_reads, 0u);
}

TEST_F(Transactions, OnHotKeysWasteFewAttempts) {
  for (const bool compares : {true, false}) {
    sent_.clear();
    std::vector<FakeCall*> racing;
    for (int i = 0; i < 60; ++i) {
      racing.push_back(
          &Start(2 + i % 2, Txn(compares ? "?q a=1 i=1 q=1" : "q=2 i=2 a=2", calls_.size())));
    }
    int won = 0;
    for (FakeCall* call : racing) won += Show(Await(*call)) == "ok";
    EXPECT_EQ(won, compares ? 1 : 60);
    EXPECT_LE(sent_[Operation::kPrepare], 3 * (2 * won + 2));
  }
}

TEST_F(Transactions, KeepTheirPlaceIfTheirComparisonsHoldAfterTheCommitBefore) {
  ForbidGroups();
  Commit(2, Txn("a=0 i=0 q=0"));
  RunFor(80);
  sent_.clear();
  std::vector<FakeCall*> chain;
  for (int i = 0; i < 20; ++i) {
    const std::string steps = absl::StrCat("?a=", i, " ?q=", i, " a=", i + 1, " i=1 q=", i + 1);
    chain.push_back(&Start(2, Txn(steps, calls_.size())));
  }
  FakeCall& loser = Start(2, Txn("?a=20 ?q=19 a=x q=x"));
  for (FakeCall* call : chain) EXPECT_EQ(Show(Await(*call)), "ok");
  EXPECT_EQ(sent_[Operation::kTxnRead], 0);
  EXPECT_EQ(Show(Await(loser)), "else1");
  EXPECT_EQ(sent_[Operation::kPrepare], 3 * 20);
}

TEST_F(Transactions, PassTheirKeysOnWhenThePrimaryIsResolved) {
  ForbidGroups();
  HoldReplies(Operation::kResolve, "a");
  FakeCall& first = Start(2, Txn("a=1 i=1"));
  FakeCall& second = Start(2, Txn("?i=1 a=2 i=2"));
  EXPECT_EQ(Show(Await(first)), "ok");
  RunFor(40);
  EXPECT_EQ(sent_[Operation::kPrepare], 2);
  HoldReplies(Operation::kResolve, "i");
  RunFor(40);
  EXPECT_EQ(Show(second), "ok");
  EXPECT_EQ(sent_[Operation::kPrepare], 4);
}

TEST_F(Transactions, LoseNothingIfAPrepareOvertakesTheResolveBeforeIt) {
  HoldRequests(Operation::kResolve, "i");
  FakeCall& first = Start(2, Txn("a=1 i=1"));
  FakeCall& second = Start(2, Txn("?i=1 a=2 i i=2"));
  EXPECT_EQ(Show(Await(first)), "ok");
  RunFor(40);
  EXPECT_EQ(Show(second), "no answer");
  EXPECT_EQ(Counters(2).aborted, 1u);
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(second)), "ok 1");
}

TEST_F(Transactions, AreJudgedByTheRangesAlthoughTheyKeptTheirPlace) {
  ForbidGroups();
  HoldReplies(Operation::kResolve, "a");
  FakeCall& first = Start(2, Txn("a=1 i=1"));
  FakeCall& second = Start(2, Txn("?a=1 a=2 i=2"));
  EXPECT_EQ(Show(Await(first)), "ok");
  EXPECT_EQ(Commit(3, Txn("a=3")), "ok");
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(second)), "else0");
  EXPECT_EQ(Commit(3, Txn("a i")), "ok 3 1");
}

TEST_F(Transactions, AreCleanedUpAfterACancelAndRefusedBeyondTheLimit) {
  options_.transactions.transactions_max = 2;
  ForbidGroups();
  const FakeCall& running = Start(2, Txn("a=1 i=1"));
  const FakeCall& queued = Start(2, Txn("a=2 i=2"));
  nodes_[2]->front->Run(stores_.Now());
  for (const FakeCall* call : {&running, &queued}) nodes_[2]->front->Cancel(call->id);
  EXPECT_EQ(Commit(2, Txn("b=1 j=1")), "RESOURCE_EXHAUSTED");
  RunFor(80);
  EXPECT_EQ(LockRows(), 0);
  EXPECT_EQ(Commit(2, Txn("a i")), "ok 1 1");
}

TEST_F(Transactions, HaveBoundedAnswers) {
  Commit(3, Txn("b=small i=" + std::string(4 << 20, 'v')));
  const std::string four = " [4194304] [4194304] [4194304] [4194304]";
  EXPECT_EQ(Commit(2, Txn("a i i i i")), "ok _" + four);
  for (const char* steps : {"j=1 i i i i i", "i i i i i", "j=1 b i i i i"}) {
    EXPECT_EQ(Commit(2, Txn(steps)), "INVALID_ARGUMENT") << steps;
  }
  // The first vote gets lost, and the repeated prepare must bring the value again.
  RunFor(50);
  HoldReplies(Operation::kPrepare, "i");
  FakeCall& call = Start(2, Txn("a=1 b i j", 1));
  RunFor(1100);
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "ok small [4194304] _");
  EXPECT_EQ(Commit(2, Txn("a=1 b i j", 1)), "ok small ~ _");
}

TEST_F(Transactions, MayHaveMoreParticipantsThanASessionHasSlots) {
  std::string steps = "?h";
  for (int i = 0; i < 1023; ++i) absl::StrAppend(&steps, " a", i, "=1");
  CommitRequest request = Txn(steps);
  request.mutable_comparisons(0)->mutable_interval();
  EXPECT_EQ(Commit(2, request), "ok");
  EXPECT_EQ(Commit(3, Txn("a0 a1022")), "ok 1 1");
}

TEST_F(Transactions, AreUndoneIfACollectionIsDroppedBeforeItVotes) {
  admin::v1::CreateCollectionRequest create;
  create.set_name("c");
  create.set_type(type::v1::COLLECTION_TYPE_KV);
  Administer(Rpc::kCollectionCreateCollection, create);
  CommitRequest request = Txn("a=1 k=1");
  request.mutable_operations(1)->set_collection("c");
  for (const int id : {2, 3}) EXPECT_EQ(Commit(id, request), "ok");
  RunFor(80);
  request.mutable_operations(0)->mutable_set()->set_value("2");
  holds_ = [](const Message& m) { return m.asker == 2 && !m.Is(Operation::kPrepare, "a"); };
  Start(2, request);
  admin::v1::DropCollectionRequest drop;
  drop.set_name("c");
  Administer(Rpc::kCollectionDropCollection, drop);
  Restart(2);
  EXPECT_EQ(Commit(3, Txn("a")), "ok 1");
  EXPECT_EQ(Commit(3, request), "NOT_FOUND");
  EXPECT_EQ(Commit(3, Txn("a")), "ok 1");
}

class Groups : public Transactions {
 protected:
  Groups() {
    options_.transactions.summary_reads_min = 2;
    for (const int id : {1, 2, 3}) Restart(id);
    for (const int id : {2, 3}) LearnRoutes(id);
    sent_.clear();
  }

  // Starts the commits at node 2 in one iteration, with the sequences from `first` on.
  std::vector<FakeCall*> StartAll(const std::vector<std::string>& commits, uint64_t first = 1) {
    std::vector<FakeCall*> calls;
    for (const std::string& steps : commits) calls.push_back(&Start(2, Txn(steps, first++)));
    return calls;
  }
  std::string ShowAll(const std::vector<FakeCall*>& calls) {
    std::string text;
    for (FakeCall* call : calls)
      absl::StrAppend(&text, text.empty() ? "" : ", ", Show(Await(*call)));
    return text;
  }
  CommitResponse Answer(int id, const CommitRequest& request) {
    return Await(Start(id, request)).Body<CommitResponse>();
  }
  static CommitRequest WithinRun(const std::string& steps) {
    CommitRequest request = Txn(steps);
    request.set_within_run(true);
    return request;
  }
};

TEST_F(Groups, CommitABurstOnOneKeyInOneAttemptAndEachAtItsOwnVersion) {
  const auto calls = StartAll({"a=1 +i", "b=1 +i", "?a=1 a=2 +i", "c=1 i=7", "d=1 +i"});
  EXPECT_EQ(ShowAll(calls), "ok +1, ok +2, ok +3, ok, ok +8");
  EXPECT_EQ(sent_[Operation::kPrepare], 2);
  const uint64_t first = calls[0]->Body<CommitResponse>().version();
  for (size_t i = 0; i < calls.size(); ++i)
    EXPECT_EQ(calls[i]->Body<CommitResponse>().version(), first + i);
  const CommitResponse read = Answer(3, Txn("a b i"));
  EXPECT_EQ(Show(calls_.back()), "ok 2 1 8");
  EXPECT_EQ(read.results(0).get().version(), first + 2);
  EXPECT_EQ(read.results(1).get().version(), first + 1);
}

TEST_F(Groups, TakeUnrelatedJobsOnlyOnTheSameRanges) {
  EXPECT_EQ(ShowAll(StartAll({"a=1 i=1", "b=1 q=1", "c=1 j=1", "d=1 r=1"})), "ok, ok, ok, ok");
  EXPECT_EQ(sent_[Operation::kPrepare], 4);
  EXPECT_EQ(Counters(2).grouped, 4u);
}

TEST_F(Groups, GoOnWithoutAMemberThatFails) {
  Commit(3, Txn("j=text"));
  EXPECT_EQ(
      ShowAll(StartAll({"a=1 +i", "?b=1 b=2 +i", "c=1 +i +j", "?d=1 d=2 +i else e=1", "f=1 +i"})),
      "ok +1, else0, FAILED_PRECONDITION, else0, ok +2");
  EXPECT_EQ(Commit(3, Txn("a b c d e f i")), "ok 1 _ _ _ 1 1 2");
}

TEST_F(Groups, GiveNoVerdictThatRestsOnAMemberWhichFails) {
  EXPECT_EQ(ShowAll(StartAll({"?q=1 a=1 i=1", "?a=1 a=2 i=2", "?a a=3 j=3"})), "else0, else0, ok");
  EXPECT_EQ(Commit(3, Txn("a i j")), "ok 3 _ 3");
}

TEST_F(Groups, RunARequestOnceAlsoBesideItsRepeat) {
  std::vector<FakeCall*> calls = StartAll({"a=1 +i", "j=1 +q +i"});
  calls.push_back(&Start(2, Txn("a=1 +i", 1)));
  EXPECT_EQ(ShowAll(calls), "ok +1, ok +1 +2, ok +1");
  EXPECT_EQ(ShowAll(StartAll({"a=1 +i", "j=1 +q +i", "b=1 +i"})), "ok +1, ok +1 +2, ok +3");
}

TEST_F(Groups, AreFinishedWithAllAnswersWhereverTheirCoordinatorDies) {
  uint64_t sequence = 1;
  int sum = 0;
  for (const bool is_primary_resolved : {false, true}) {
    LearnRoutes(2);
    is_primary_resolved ? HoldRequests(Operation::kResolve, "q")
                        : HoldReplies(Operation::kPrepare, "i");
    StartAll({"a=1 +i", "+i +q"}, sequence);
    RunFor(30);
    Restart(2);
    holds_ = [](const Message& m) { return m.asker == 2; };
    EXPECT_EQ(Commit(3, Txn("+i +q", sequence + 1)),
              absl::StrCat("ok +", sum + 2, " +", sum / 2 + 1));
    EXPECT_EQ(Commit(3, Txn("a=1 +i", sequence)), absl::StrCat("ok +", sum + 1));
    holds_ = nullptr;
    sequence += 2;
    sum += 2;
  }
  EXPECT_EQ(Commit(3, Txn("i q")), "ok 4 2");
}

TEST_F(Groups, RepeatALostVoteWithAllItsRows) {
  Commit(3, Txn("j=old k=5"));
  HoldReplies(Operation::kPrepare, "i");
  const auto calls = StartAll({"a=1 +i", "b=1 -j +k +i"});
  RunFor(1100);
  holds_ = nullptr;
  EXPECT_EQ(ShowAll(calls), "ok +1, ok old +6 +2");
}

TEST_F(Groups, ReturnLongValuesAsSingleCommitsDo) {
  Commit(3, Txn("j=" + std::string(100'000, 'v')));
  EXPECT_EQ(ShowAll(StartAll({"a=1 +i", "b=1 -j +i"})), "ok +1, ok [100000] +2");
}

TEST_F(Groups, KeepTheExpiryThatAnEarlierMemberHasSet) {
  CommitRequest expiring = Txn("a=1 i=5");
  expiring.mutable_operations(1)->mutable_set()->set_expires_after_ms(60'000);
  CommitRequest keeping = Txn("c=1 i=9");
  keeping.mutable_operations(1)->mutable_set()->set_keep_expiry(true);
  FakeCall& first = Start(2, expiring);
  Start(2, Txn("b=1 +i"));
  EXPECT_EQ(Show(Await(Start(2, keeping))), "ok");
  const uint64_t expires = kv::VersionAfter(first.Body<CommitResponse>().version(), 60'000);
  EXPECT_EQ(Counters(2).grouped, 3u);
  EXPECT_EQ(Answer(3, Txn("i")).results(0).get().expires(), expires);
  for (const char* other : {"c", "j"}) {  // The commit has two ranges, and then one.
    keeping.mutable_operations(0)->mutable_set()->set_key(other);
    EXPECT_EQ(Commit(2, keeping), "ok");
    EXPECT_EQ(Answer(3, Txn("i")).results(0).get().expires(), expires);
  }
}

TEST_F(Groups, DoNotWaitForARangeThatOnlyOneMemberNeeds) {
  options_.transactions.attempt_duration = milliseconds(200);
  Restart(2);
  LearnRoutes(2);
  HoldRequests(Operation::kPrepare, "q");
  const auto calls = StartAll({"a=1 +i", "q=1 +i", "b=1 +i"});
  EXPECT_EQ(ShowAll({calls[0], calls[2]}), "ok +1, ok +2");
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(*calls[1])), "ok +3");
}

TEST_F(Groups, DoNotMakeUnrelatedJobsWaitForALockThatOneMemberMeets) {
  holds_ = [](const Message& m) { return m.asker == 3 && m.Is(Operation::kPrepare, "q"); };
  FakeCall& holder = Start(3, Txn("j=0 q=0"));
  RunFor(20);
  const auto calls = StartAll({"a=1 i=1", "b=1 j=1", "c=1 k=1"});
  RunFor(50);
  EXPECT_EQ(absl::StrCat(Show(*calls[0]), Show(*calls[1]), Show(*calls[2])), "okno answerok");
  holds_ = nullptr;
  EXPECT_EQ(ShowAll({&holder, calls[1]}), "ok, ok");
}

TEST_F(Groups, CommitAtTheirSecondAttemptWhileDoomedJobsKeepComing) {
  const auto calls = StartAll({"a=1 +i", "?b=1 b=2 +i", "c=1 +i"});
  for (int ms = 0; ms < 30; ++ms) {
    Start(2, Txn(absl::StrCat("?d", ms, "=1 d=2 +i")));
    RunFor(1);
  }
  EXPECT_EQ(absl::StrCat(Show(*calls[0]), Show(*calls[2])), "ok +1ok +2");
  Await(calls_.back());
}

TEST_F(Groups, AcknowledgeNothingThatRestsOnTheRangesOfOtherMembers) {
  HoldRequests(Operation::kResolve, "i");
  const auto calls = StartAll({"a=1 +i", "q=1 +i", "b=1 r=1 +i"});
  RunFor(50);
  EXPECT_EQ(sent_[Operation::kResolve], 1) << "the primary lies in the range that all have";
  EXPECT_EQ(absl::StrCat(Show(*calls[0]), Show(*calls[1]), Show(*calls[2])),
            "no answerno answerok +3");
  holds_ = nullptr;
  EXPECT_EQ(ShowAll(calls), "ok +1, ok +2, ok +3");
}

TEST_F(Groups, OutlastAnImpatientMember) {
  HoldRequests(Operation::kPrepare, "i");
  FakeCall& impatient = Start(2, Txn("a=1 +i"), 50);
  FakeCall& patient = Start(2, Txn("b=1 +i"));
  RunFor(200);
  holds_ = nullptr;
  EXPECT_EQ(ShowAll({&impatient, &patient}), "UNKNOWN, ok +2");
  EXPECT_EQ(Counters(2).aborted, 0u);
}

TEST_F(Groups, AReadWithinARunChecksTheOtherRangesAfterItsOwnAndLogsNothing) {
  Commit(3, Txn("a=0 i=0"));
  CommitRequest read = WithinRun("?a i");
  read.mutable_comparisons(0)->set_version(LastVersion());
  RunFor(50);
  sent_.clear();
  EXPECT_EQ(Commit(2, read), "ok 0");
  EXPECT_EQ(sent_, (std::map<Operation, int>{{Operation::kTxnRead, 2}}));
  HoldRequests(Operation::kTxnRead, "i");
  FakeCall& call = Start(2, read);
  RunFor(20);
  Commit(3, Txn("a=1 i=1"));
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "else0");
  EXPECT_NE(call.Body<CommitResponse>().queue(), "");
}

TEST_F(Groups, AReadWithinARunNoticesAKeyThatCameAndWent) {
  HoldRequests(Operation::kTxnRead, "i");
  FakeCall& call = Start(2, WithinRun("?a i"));
  RunFor(20);
  Commit(3, Txn("a=1 i=with"));
  HoldReplies(Operation::kTxnRead, "i");
  RunFor(20);
  Commit(3, Txn("-a i=without"));
  holds_ = nullptr;
  EXPECT_EQ(Show(Await(call)), "ok without");
}

class Summaries : public Groups {
 protected:
  // Returns a read of "r" with the summary of `reads`.
  CommitRequest After(const CommitRequest& reads) {
    RunFor(50);
    CommitRequest next = WithinRun("r");
    *next.mutable_comparisons() = Answer(2, reads).summary();
    EXPECT_GT(next.comparisons_size(), 0);
    return next;
  }
};

TEST_F(Summaries, HoldUntilOneOfTheirKeysChanges) {
  CommitRequest next = After(WithinRun("?a ?b ?i q"));
  EXPECT_EQ(next.comparisons_size(), 3);
  Commit(3, Txn("c=1 j=1 s=1"));
  Commit(3, Txn("j=2"));
  EXPECT_EQ(Commit(2, next), "ok _");
  Commit(3, Txn("b=1"));
  EXPECT_EQ(Commit(2, next), "else0");
  EXPECT_EQ(calls_.back().Body<CommitResponse>().queue(), "");
  next.set_within_run(false);
  EXPECT_EQ(Commit(2, next), "INVALID_ARGUMENT");
}

TEST_F(Summaries, CoverWhatWasReadWithEarlierOnes) {
  Commit(3, Txn("r=1"));
  CommitRequest next = After(WithinRun("?q ?s"));
  next = After(next);
  next.mutable_operations(0)->mutable_get()->set_key("t");
  Commit(3, Txn("u=1"));
  EXPECT_EQ(Commit(2, next), "ok _");
  Commit(3, Txn("-r"));
  EXPECT_EQ(Commit(2, next), "else0");
}

TEST_F(Summaries, CoverIntervals) {
  CommitRequest scan = WithinRun("?q ?s");
  scan.mutable_comparisons(1)->mutable_interval()->set_end("u");
  const CommitRequest next = After(scan);
  Commit(3, Txn("u=1"));
  EXPECT_EQ(Commit(2, next), "ok _");
  Commit(3, Txn("t=1"));
  EXPECT_EQ(Commit(2, next), "else0");
}

TEST_F(Summaries, FailWhileACommitOfTheirKeyAwaitsItsResolve) {
  const CommitRequest next = After(WithinRun("?i ?j"));
  holds_ = [](const Message& m) { return m.asker == 3 && m.Is(Operation::kResolve, "j"); };
  EXPECT_EQ(Commit(3, Txn("a=1 j=1 r=1")), "ok");
  RunFor(20);
  EXPECT_EQ(Commit(2, next), "else0");
}

TEST_F(Summaries, FailIfASplitHasTakenOneOfTheirKeysAway) {
  const CommitRequest next = After(WithinRun("?a ?e"));
  Split("d");
  Commit(3, Txn("e=1"));
  EXPECT_EQ(Commit(2, next), "else0");
}

TEST_F(Summaries, WithoutAReadSetBeginNone) {
  CommitRequest next = After(WithinRun("?q ?s"));
  storage::v1::TxnUnchanged unchanged;
  ASSERT_TRUE(unchanged.ParseFromString(next.comparisons(0).unchanged()));
  unchanged.clear_read_set();
  next.mutable_comparisons(0)->set_unchanged(unchanged.SerializeAsString());
  next = After(next);
  Commit(3, Txn("s=1"));
  EXPECT_EQ(Commit(2, next), "else0");
}

class Series : public Transactions {
 protected:
  bool IsUnderWay(Operation operation, const std::string& key) const {
    return absl::c_any_of(network_, [&](const Message& m) { return m.Is(operation, key); });
  }
};

TEST_F(Series, SendTheirResolvesWithTheNextPrepares) {
  Commit(2, Txn("a=1 i=1"));
  EXPECT_TRUE(IsUnderWay(Operation::kResolve, "a")) << "a lone commit delays nothing";
  Commit(2, Txn("b=1 j=1"));
  EXPECT_FALSE(IsUnderWay(Operation::kResolve, "b"));
  FakeCall& third = Start(2, Txn("c=1 k=1"));
  RunUntil([&] { return IsUnderWay(Operation::kPrepare, "c"); });
  EXPECT_TRUE(IsUnderWay(Operation::kResolve, "b"));
  Await(third);
  EXPECT_FALSE(IsUnderWay(Operation::kResolve, "j"));
  Start(2, Txn("d=1 l=1"));
  RunUntil([&] { return IsUnderWay(Operation::kPrepare, "d"); });
  EXPECT_TRUE(IsUnderWay(Operation::kResolve, "j") && IsUnderWay(Operation::kResolve, "c"));
  RunFor(20);
  EXPECT_EQ(sent_[Operation::kResolve], 8);
}

TEST_F(Series, DelayNothingBesideOtherCommits) {
  Commit(2, Txn("a=1 i=1"));
  FakeCall& second = Start(2, Txn("b=1 j=1"));
  Start(2, Txn("c=1 q=1"));
  Await(second);
  EXPECT_TRUE(IsUnderWay(Operation::kResolve, "b"));
  Await(calls_.back());
}

TEST_F(Series, DelayNothingIfTheirKeysAreWrittenOrReadAgain) {
  for (int i = 0; i < 3; ++i) {
    Commit(2, Txn("a=1 i=1"));
    EXPECT_TRUE(IsUnderWay(Operation::kResolve, "a"));
  }
  Commit(2, Txn("a"));
  Commit(2, Txn("b=1 j=1"));
  EXPECT_TRUE(IsUnderWay(Operation::kResolve, "b"));
}

TEST_F(Transactions, ASnapshotClosesQuietRangesOnceAndHasTheirLastWrites) {
  Commit(3, Txn("a=1 q=1"));
  const uint64_t written = LastVersion();
  RunFor(80);
  txn::v1::SnapshotRequest request;
  request.add_intervals();
  HoldRequests(Operation::kClose, "h");
  FakeCall& call = Start(2, request, 15'000, Rpc::kTxnSnapshot);
  RunFor(20);
  holds_ = nullptr;
  EXPECT_GE(Await(call).Body<txn::v1::SnapshotResponse>().version(), written);
  EXPECT_EQ(sent_[Operation::kClose], 3);
}

TEST_F(Transactions, ASnapshotClosesOnlyThoseRangesAgainThatAreBehindAWrite) {
  txn::v1::SnapshotRequest request;
  request.add_intervals();
  HoldRequests(Operation::kClose, "h");
  FakeCall& call = Start(2, request, 15'000, Rpc::kTxnSnapshot);
  RunFor(20);
  Commit(1, Txn("i=1"));
  const uint64_t written = LastVersion();
  holds_ = nullptr;
  EXPECT_EQ(Await(call).Body<txn::v1::SnapshotResponse>().version(), written);
  EXPECT_EQ(sent_[Operation::kClose], 5);
}

TEST(LockRows, HaveTheDocumentedKey) {
  EXPECT_EQ(absl::BytesToHexString(kv::LockRowKey(api::FullKey(10, "k1"), {7, 1}, 0)),
            "6c000000000000000a6b31000100000000000000070000000000000001");
}

TEST(LockTable, HoldsUpOnlyScansOfTheNewestStateWithAnOverdueLock) {
  kv::Lock lock;
  lock.kind = kv::LockKind::kRead;
  lock.attempt = {7, 1};
  lock.key = "c";
  lock.expires = 100;
  kv::LockTable locks;
  locks.Add(lock);
  EXPECT_NE(locks.BlocksScan("c", "", /*at=*/0, /*floor=*/100), nullptr);
  EXPECT_EQ(locks.BlocksScan("c", "", 0, 99), nullptr);
  EXPECT_EQ(locks.BlocksScan("c", "", 100, 100), nullptr);
  EXPECT_EQ(locks.BlocksScan("", "c", 0, 100), nullptr);
  locks.Take(lock.attempt);
  EXPECT_EQ(locks.BlocksScan("", "", 0, 100), nullptr);
}

TEST(AttemptNumbers, OpenAnotherClientIdOnlyToSpareVotesThatAreNeeded) {
  AttemptNumbers numbers(/*seed=*/1, /*crowded_sequences=*/0);
  const kv::AttemptId first = numbers.Begin(1000);
  EXPECT_EQ(numbers.Begin(24), (kv::AttemptId{first.client_id, 1001}));
  EXPECT_NE(numbers.Begin(1).client_id, first.client_id);
  numbers.End(first);
  EXPECT_EQ(numbers.Begin(1), (kv::AttemptId{first.client_id, 1025}));
}

}  // namespace

}  // namespace rasputin::server
