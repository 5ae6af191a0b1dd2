// Tests adds, appends and turns of transactions on three simulated nodes.

#include <glog/logging.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim {
namespace {

template <typename Message>
Message MessageFrom(const std::string& text) {
  Message message;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &message));
  return message;
}

class CommitCalls : public testing::Test {
 protected:
  using Pending = std::optional<FrontAnswer>;

  static ClusterOptions Options() {
    ClusterOptions options;
    options.front_ends = options.patient_connections = true;
    options.sample_interval = kSecond;
    return options;
  }
  CommitCalls() : cluster_(Options()) {
    cluster_.Start();
    cluster_.RunFor(5 * kSecond);
    Call(Rpc::kCollectionCreateCollection,
         MessageFrom<admin::v1::CreateCollectionRequest>(
             "name: 'events' type: COLLECTION_TYPE_LOG options {partitions: 7}"));
  }

  // Each call goes to another node than the one before.
  Pending& Start(Rpc method, const google::protobuf::Message& request) {
    Pending& call = calls_.emplace_back();
    cluster_.node(static_cast<int>(calls_.size() % 3))
        .Call(method, absl::Cord(request.SerializeAsString()), 60 * kSecond,
              [&call](FrontAnswer answer) { call = std::move(answer); });
    return call;
  }
  const FrontAnswer& Call(Rpc method, const google::protobuf::Message& request) {
    const Pending& call = Start(method, request);
    while (!call.has_value()) cluster_.RunFor(kMillisecond);
    return *call;
  }
  const server::CallResult& Try(const std::string& text) {
    return Call(Rpc::kTxnCommit, MessageFrom<txn::v1::CommitRequest>(text)).result;
  }
  txn::v1::CommitResponse Commit(const std::string& text) {
    const server::CallResult& result = Try(text);
    CHECK(result.code == absl::StatusCode::kOk) << result.message;
    return Parse<txn::v1::CommitResponse>(result.body);
  }
  static std::string Append(const std::string& rest) {
    return absl::StrCat("appends {collection: 'events' stream: 's' ", rest, "}");
  }
  static std::string Records(int count, size_t bytes) {
    std::string text;
    for (int i = 0; i < count; ++i)
      absl::StrAppend(&text, "records {value: '", std::string(bytes, 'v'), "'}");
    return text;
  }

  Pending& AwaitTurn(uint64_t waited_ms) {
    txn::v1::AwaitTurnRequest request;
    for (int node = 0; node < 3; ++node) {
      request.set_queue(
          Commit("comparisons {key: 'k' version: 1} operations {set {key: 'k'}}").queue());
    }
    request.set_waited_ms(waited_ms);
    Pending& call = Start(Rpc::kTxnAwaitTurn, request);
    cluster_.RunFor(50 * kMillisecond);
    return call;
  }
  static std::string TurnIn(const Pending& call) {
    return call.has_value() ? Parse<txn::v1::AwaitTurnResponse>(call->result.body).turn() : "";
  }

  void KeepWriting(int node, Rpc method, const google::protobuf::Message& write) {
    if (!writing_) return;
    cluster_.node(node).Call(method, absl::Cord(write.SerializeAsString()), 5 * kSecond,
                             [this, node, method, &write](const FrontAnswer& answer) {
                               EXPECT_EQ(answer.result.code, absl::StatusCode::kOk);
                               ++written_;
                               KeepWriting(node, method, write);
                             });
  }
  // Reads the key `hot`, works for a while and sets it, as a library does. It gives up at 30 runs.
  int RunsToRewrite(const std::string& more) {
    auto commit = MessageFrom<txn::v1::CommitRequest>(
        "comparisons {key: 'hot'} operations {set {key: 'hot' value: '0'}}" + more);
    int runs = 1;
    for (; runs < 30; ++runs) {
      commit.mutable_comparisons(0)->set_version(
          Commit("operations {get {key: 'hot'}}").results(0).get().version());
      cluster_.RunFor(40 * kMillisecond);
      const auto done = Parse<txn::v1::CommitResponse>(Call(Rpc::kTxnCommit, commit).result.body);
      if (done.success()) break;
      txn::v1::AwaitTurnRequest request;
      request.set_queue(done.queue());
      commit.set_turn(TurnIn(Call(Rpc::kTxnAwaitTurn, request)));
    }
    return runs;
  }

  bool writing_ = false;
  int written_ = 0;
  std::deque<Pending> calls_;
  Cluster cluster_;
};

TEST_F(CommitCalls, AnAddTakesOnlyDecimalIntegersThatFit) {
  const std::string add = "operations {add {key: 'n' amount: -5}}";
  EXPECT_EQ(Commit(add).results(0).add().sum(), -5);
  for (const char* value :
       {"", "1.5", " 1", "1\\n", "+1", "0x10", "-9223372036854775804", "9223372036854775808"}) {
    Commit(absl::StrCat("operations {set {key: 'n' value: '", value, "'}}"));
    EXPECT_EQ(Try(add).code, absl::StatusCode::kFailedPrecondition) << value;
    EXPECT_EQ(Try(add + Append("records {}")).code, absl::StatusCode::kFailedPrecondition) << value;
  }
  Commit("operations {set {key: 'n' value: '007'}}");
  const txn::v1::CommitResponse done =
      Commit(add + "operations {get {key: 'n'}}" + Append("records {}"));
  EXPECT_EQ(done.results(0).add().sum(), 2);
  EXPECT_EQ(done.results(1).get().value(), "007");
  EXPECT_EQ(done.appended(0).first_offset(), 0u);
}

TEST_F(CommitCalls, ACounterExpiresAfterItsFirstAdd) {
  for (const int sum : {1, 2, 1}) {
    EXPECT_EQ(Commit("operations {add {key: 'n' amount: 1 expires_after_ms: 1000}}")
                  .results(0)
                  .add()
                  .sum(),
              sum);
    cluster_.RunFor(600 * kMillisecond);
  }
}

TEST_F(CommitCalls, RecordsGoByTheirKeysAndFillSeveralBatches) {
  const txn::v1::CommitResponse done = Commit(
      "operations {set {key: 'order'}}" + Append("records {key: '123456789'}" + Records(2500, 1)) +
      Append("partition: 0 records {key: '123456789'}"));
  ASSERT_EQ(done.appended_size(), 2);
  EXPECT_EQ(done.appended(0).partition(), 0xcbf43926u % 7);
  const auto list = MessageFrom<log::v1::ListRequest>("collection: 'events'");
  EXPECT_EQ(Parse<log::v1::ListResponse>(Call(Rpc::kLogList, list).result.body).streams_size(), 1);
  std::vector<int> sizes;
  const auto read = MessageFrom<log::v1::ReadRequest>("collection: 'events' stream: 's'");
  for (const absl::Cord& bytes : Call(Rpc::kLogRead, read).pages) {
    const auto page = Parse<log::v1::ReadResponse>(bytes);
    for (const log::v1::Batch& batch : page.batches()) {
      sizes.push_back(batch.records_size());
      EXPECT_EQ(batch.version(), done.version());
    }
  }
  EXPECT_EQ(sizes, std::vector<int>({1024, 1024, 453}));
}

TEST_F(CommitCalls, AWrongAppendIsRefusedWithItsCause) {
  const std::pair<std::string, const char*> cases[] = {
      {Append(""), "no records"},
      {Append("partition: 7 records {}"), "no partition 7"},
      {Append(Records(1, (1 << 20) + 1)), "a record has"},
      {Append(Records(5, 1 << 20)), "bytes to partition 0"},
      {Append(Records(65'537, 0)), "or more records"},
      {"appends {stream: 's' records {}}", "type"}};
  for (const auto& [text, cause] : cases) {
    const std::string message = Try(text).message;
    EXPECT_TRUE(absl::StrContains(message, cause)) << cause << ": " << message;
  }
}

TEST_F(CommitCalls, TheOldestLoserAtAnyNodeGetsTheNextTurn) {
  EXPECT_EQ(Commit("comparisons {key: 'k' version: 1} operations {get {key: 'l'}}").queue(), "");
  txn::v1::CommitRequest commit;
  commit.set_turn(TurnIn(AwaitTurn(0)));
  ASSERT_NE(commit.turn(), "");
  const Pending& young = AwaitTurn(1000);
  const Pending& old = AwaitTurn(5000);
  const Pending& youngest = AwaitTurn(0);
  EXPECT_FALSE(old.has_value());
  Call(Rpc::kTxnCommit, commit);
  Call(Rpc::kTxnCommit, commit);  // A turn ends only once.
  cluster_.RunFor(50 * kMillisecond);
  EXPECT_NE(TurnIn(old), "");
  EXPECT_FALSE(young.has_value());
  cluster_.RunFor(1600 * kMillisecond);  // Nobody uses that turn.
  EXPECT_NE(TurnIn(young), "");
  ASSERT_TRUE(youngest.has_value());
  EXPECT_EQ(TurnIn(youngest), "");
}

TEST_F(CommitCalls, AReaderAndBlindWritersOfOneKeyAllMakeProgress) {
  const std::string add = "operations {add {key: 'hot' amount: 1}}";
  const auto alone = MessageFrom<txn::v1::CommitRequest>(add);
  const auto wide = MessageFrom<txn::v1::CommitRequest>(add + Append("records {}"));
  const auto set = MessageFrom<kv::v1::SetRequest>("key: 'hot' value: '1'");
  const std::pair<Rpc, const google::protobuf::Message*> writes[] = {
      {Rpc::kTxnCommit, &alone}, {Rpc::kTxnCommit, &wide}, {Rpc::kKvSet, &set}};
  for (const auto& [method, write] : writes) {
    writing_ = true;
    for (int writer = 0; writer < 12; ++writer) KeepWriting(writer % 3, method, *write);
    cluster_.RunFor(100 * kMillisecond);
    for (const std::string& more : {std::string(), Append("records {}")}) {
      const int written_before = written_;
      for (int i = 0; i < 3; ++i) EXPECT_LT(RunsToRewrite(more), 30) << write->DebugString();
      EXPECT_GT(written_, written_before + 3);
    }
    writing_ = false;
    cluster_.RunFor(3 * kSecond);
  }
}

}  // namespace
}  // namespace rasputin::sim
