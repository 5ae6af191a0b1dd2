// Tests which key a conflict names [L-46], with real front ends and a real store.

#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/transactions/plan.h"
#include "server/front/transactions/testing/commit_bench.h"

namespace rasputin::server {
namespace {

class ConflictKeys : public CommitBench {
 protected:
  // Leaves a lock on the key, whose home is "a". Its holder commits when the test ends.
  void Lock(const std::string& key) {
    HoldRequests(Operation::kPrepare, "z");
    Start(2, Txn("a=1 " + key + "=1 z=1"));
    RunFor(20);
  }
  static CommitRequest WithInterval(const std::string& start, const std::string& end,
                                    const std::string& steps) {
    CommitRequest request = Txn(steps);
    txn::v1::Comparison* const interval = request.add_comparisons();
    interval->set_key(start);
    interval->mutable_interval()->set_end(end);
    return request;
  }
  static std::string Text(const rasputin::v1::ConflictKey& key) {
    return absl::StrCat(key.collection(), " ", key.key(), key.is_interval() ? ".." : "", key.end());
  }
  // Returns the conflict in the answer or in the error.
  std::string Named(const google::protobuf::MessageLite& request, Rpc method = Rpc::kTxnCommit) {
    const FakeCall& call = Await(Start(3, request, 400, method));
    if (call.ok()) return Text(call.Body<CommitResponse>().conflict());
    EXPECT_EQ(Show(call), "ABORTED");
    return Text(call.Detail().conflict());
  }
};

TEST_F(ConflictKeys, NameTheComparisonThatFailed) {
  Commit(3, Txn("j=1"));
  EXPECT_EQ(Named(Txn("?i ?j k=1")), "default j") << "in one range";
  EXPECT_EQ(Named(Txn("?a ?j q=1", 1)), "default j") << "in several";
  EXPECT_EQ(Named(Txn("?a ?j q=1", 1)), "default j") << "remembered";
  EXPECT_EQ(Named(WithInterval("b", "", "a=1")), "default b..");
  CommitRequest read = Txn("?a ?j q");
  read.set_within_run(true);
  EXPECT_EQ(Named(read), "default j");
  EXPECT_EQ(Named(Txn("?a q=1")), " ") << "a success names nothing";
}

TEST_F(ConflictKeys, NameNoKeyForASummary) {
  options_.transactions.summary_reads_min = 1;
  Restart(3);
  CommitRequest read = Txn("?i ?j k");
  read.set_within_run(true);
  const CommitResponse first = Await(Start(3, read)).Body<CommitResponse>();
  *read.mutable_comparisons() = first.summary();
  Commit(2, Txn("j=1"));
  EXPECT_EQ(Named(read), " ");
  EXPECT_EQ(Show(calls_.back()), "else0");
}

TEST_F(ConflictKeys, NameTheLockedKeyOfACommitInOneRangeOrSeveral) {
  Lock("j");
  EXPECT_EQ(Named(Txn("i=2 j=2 k=2")), "default j");
  EXPECT_EQ(Named(Txn("b=2 i=2 j=2 q=2")), "default j");
}

TEST_F(ConflictKeys, NameTheWholeIntervalOfTheCallerAndNotItsPieceOrTheLock) {
  Lock("j");
  EXPECT_EQ(Named(WithInterval("b", "s", "t=2")), "default b..s");
  kv::v1::ScanRequest scan;
  scan.set_start("i");
  scan.set_end("k");
  EXPECT_EQ(Named(scan, Rpc::kKvScan), "default i..k");
}

TEST_F(ConflictKeys, NameTheKeyOfASingleCallAndCutIt) {
  const std::string key = "j" + std::string(8000, 'x');
  Lock(key);
  kv::v1::SetRequest set;
  set.set_key(key);
  EXPECT_EQ(Named(set, Rpc::kKvSet), "default " + key.substr(0, 1024));
  kv::v1::GetRequest get;
  get.set_key(key);
  EXPECT_EQ(Named(get, Rpc::kKvGet), "default " + key.substr(0, 1024));
  EXPECT_EQ(calls_.back().result->message.find("xxx"), std::string::npos);
}

TEST_F(ConflictKeys, NameTheLockedKeyOfABatchAndOfItsPart) {
  Lock("j");
  kv::v1::BatchRequest batch;
  for (const char* key : {"i", "j"}) batch.add_operations()->mutable_set()->set_key(key);
  EXPECT_EQ(Named(batch, Rpc::kKvBatch), "default j");
  batch.add_operations()->mutable_set()->set_key("q");
  const auto results = Await(Start(3, batch, 400, Rpc::kKvBatch)).Body<kv::v1::BatchResponse>();
  EXPECT_EQ(Text(results.results(0).error().detail().conflict()), "default j");
  EXPECT_TRUE(results.results(2).has_set());
}

// All three write "b", so they share their attempts at first.
TEST_F(ConflictKeys, NeverNameTheKeyOfAnotherMemberOfAGroup) {
  Lock("j");
  FakeCall& blocked = Start(3, Txn("b=2 j=2"), 800);
  FakeCall& other = Start(3, Txn("b=3 k=3"), 100);
  FakeCall& queued = Start(3, Txn("b=4 l=4"), 400);
  for (FakeCall* call : {&other, &queued}) {
    if (!Await(*call).ok()) {
      EXPECT_NE(call->Detail().conflict().key(), "j");
    }
  }
  EXPECT_EQ(Text(Await(blocked).Detail().conflict()), "default j");
}

TEST(BlockedPlace, IsNoneOfAnotherTransactionOrOfAStepThatTheNodeHasAdded) {
  storage::v1::Transaction transaction;
  transaction.add_comparisons()->set_key("given");
  transaction.add_comparisons()->set_key("added");
  for (const std::string key : {"set", "hidden"}) {
    storage::v1::TxnOperation* const operation = transaction.add_operations();
    operation->set_kind(storage::v1::TxnOperation::KIND_SET);
    operation->set_key(key);
    operation->set_hidden(key == "hidden");
  }
  std::string found;
  for (const std::string key : {"given", "added", "set", "hidden", "foreign", ""}) {
    storage::v1::TxnComparison place;
    place.set_key(key);
    if (FindBlockedPlace(transaction, 1, absl::Cord(place.SerializeAsString()))) found += key + " ";
  }
  EXPECT_EQ(found, "given set ");
}

}  // namespace
}  // namespace rasputin::server
