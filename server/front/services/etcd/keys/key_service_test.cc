// Drives the service KV of etcd's API through real front ends and a real keyspace.

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "google/protobuf/text_format.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

template <typename Message>
Message FromText(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// Shows each pair as its key and the first byte of its value.
std::string Pairs(const google::protobuf::RepeatedPtrField<mvccpb::KeyValue>& pairs) {
  std::string text;
  for (const mvccpb::KeyValue& pair : pairs) text += pair.key() + pair.value().substr(0, 1) + " ";
  return text;
}

// This caller may read and write the keys below "m".
class LowKeysSight final : public Sight {
 public:
  bool ShowsCollection(const std::string&) const override { return true; }
  bool ShowsAllRanges() const override { return false; }
  bool Cut(const std::string&, range::RangeDescriptor*) const override { return false; }
  bool MayRead(const std::string&, const std::string&, const std::string& end) const override {
    return !end.empty() && end <= "m";
  }
  bool MayWrite(const std::string& name, const std::string& start,
                const std::string& end) const override {
    return MayRead(name, start, end);
  }
};

class EtcdKeys : public testing::Test {
 protected:
  static FrontOptions Options() {
    FrontOptions options;
    options.etcd_answers_bytes_max = 64 << 20;
    return options;
  }

  EtcdKeys() {
    cluster_.CreateKeyspace("k8s");
    Range("key:'a'");  // The node learns the keyspace and its leader.
  }

  template <typename Request>
  FakeCall Ask(Rpc method, const std::string& text) {
    return cluster_.Call(2, method, FromText<Request>(text));
  }
  int64_t Put(const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    const FakeCall call = cluster_.Call(2, Rpc::kEtcdPut, put);
    EXPECT_TRUE(call.ok()) << call.result->message;
    return call.Body<etcdserverpb::PutResponse>().header().revision();
  }
  FakeCall AskRange(const std::string& text) {
    return Ask<etcdserverpb::RangeRequest>(Rpc::kEtcdRange, text);
  }
  etcdserverpb::RangeResponse Range(const std::string& text) {
    const FakeCall call = AskRange(text);
    EXPECT_TRUE(call.ok()) << call.result->message;
    return call.Body<etcdserverpb::RangeResponse>();
  }
  FakeCall Txn(const std::string& text) {
    return Ask<etcdserverpb::TxnRequest>(Rpc::kEtcdTxn, text);
  }
  uint64_t Reads() const { return cluster_.requests_executed(kv::Operation::kKeyspaceRead); }
  uint64_t Writes() const { return cluster_.requests_executed(kv::Operation::kKeyspaceWrite); }
  uint64_t Sweeps() const { return cluster_.requests_executed(kv::Operation::kKeyspaceSweep); }

  FakeCluster cluster_{3, Options()};
};

TEST_F(EtcdKeys, CommonCallsTakeOneStep) {
  const uint64_t reads = Reads();
  EXPECT_EQ(Put("a", "1"), 2);
  const FakeCall update = Txn(R"(compare {key:'a' target:MOD mod_revision:2}
      success {request_put {key:'a' value:'2'}} failure {request_range {key:'a'}})");
  EXPECT_TRUE(update.Body<etcdserverpb::TxnResponse>().succeeded());
  EXPECT_EQ(Writes(), 2u);
  EXPECT_EQ(Reads(), reads);
  EXPECT_EQ(Pairs(Range("key:'a'").kvs()), "a2 ");
  EXPECT_EQ(Reads(), reads + 1);
}

// With several stores, that is the usual case: only the first one serves etcd's ports.
TEST(EtcdKeysWithoutAReplica, ACallThatNeedsALeaderIsRefusedJustWhileThereIsNone) {
  FakeCluster cluster(4, FrontOptions(), /*members=*/3);
  const uint64_t keyspace = cluster.CreateKeyspace("k8s").id();
  const uint64_t range = cluster.RangeOf(api::KeyPrefix(keyspace))->range_id();
  cluster.needs_leader = true;
  Duration took;
  const auto put = [&] {
    const Instant began = cluster.now.boot;
    const auto request = FromText<etcdserverpb::PutRequest>("key:'a'");
    const FakeCall call = cluster.Call(4, Rpc::kEtcdPut, request);
    took = cluster.now.boot - began;
    return call.result->message;
  };
  EXPECT_EQ(put(), "");
  EXPECT_EQ(put(), "");
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kKeyspaceRead), 1u);
  for (int i = 0; i < 10; ++i) cluster.Advance(std::chrono::milliseconds(500));
  EXPECT_LE(cluster.requests_executed(kv::Operation::kKeyspaceRead), 2u);

  cluster.SetLeader(range, 0);
  EXPECT_EQ(put(), "etcdserver: no leader");
  EXPECT_LE(took, std::chrono::seconds(1));
  EXPECT_EQ(put(), "etcdserver: no leader");
  EXPECT_EQ(took, Duration::zero());

  cluster.SetLeader(range, 2);
  cluster.Advance(std::chrono::milliseconds(100));
  EXPECT_EQ(put(), "");
}

TEST_F(EtcdKeys, WritesOfOneTurnShareCommandsButNotRevisions) {
  std::vector<FakeCall> calls(70);
  const std::string put = FromText<etcdserverpb::PutRequest>("key:'a'").SerializeAsString();
  for (FakeCall& call : calls) cluster_.Start(2, Rpc::kEtcdPut, put, &call);
  int64_t revision = 1;
  for (const FakeCall& call : calls) {
    cluster_.RunUntilDone(call);
    EXPECT_EQ(call.Body<etcdserverpb::PutResponse>().header().revision(), ++revision);
  }
  EXPECT_EQ(Writes(), 2u);
}

TEST_F(EtcdKeys, AWriteIsNotRefusedForTheWorkOfAnother) {
  Put("a", std::string(1 << 20, 'x'));
  // Each reads 40 of the 64 MiB that a command may read.
  std::string text = "success {request_put {key:'b'}}";
  for (int i = 0; i < 40; ++i) text += " compare {key:'a' target:VALUE result:NOT_EQUAL}";
  const std::string txn = FromText<etcdserverpb::TxnRequest>(text).SerializeAsString();
  std::vector<FakeCall> calls(2);
  for (FakeCall& call : calls) cluster_.Start(2, Rpc::kEtcdTxn, txn, &call);
  for (const FakeCall& call : calls) {
    cluster_.RunUntilDone(call);
    EXPECT_TRUE(call.ok()) << call.result->message;
  }
  EXPECT_EQ(Writes(), 3u);
  EXPECT_EQ(Range("key:'b'").header().revision(), 4);
}

TEST_F(EtcdKeys, AWriteWhoseAnswerIsLostTakesEffectOnce) {
  bool lost = false;
  cluster_.intercept = [&](StoreId store, const range::Request& request) {
    std::optional<range::Response> response;
    if (lost || request.operation != kv::Operation::kKeyspaceWrite) return response;
    lost = true;
    EXPECT_EQ(cluster_.Execute(store, request).outcome, range::Outcome::kOk);
    response.emplace().outcome = range::Outcome::kOutcomeUnknown;
    return response;
  };
  EXPECT_EQ(Put("a", "1"), 2);
  EXPECT_EQ(Writes(), 2u);
  EXPECT_EQ(Range("key:'a'").header().revision(), 2);
}

TEST_F(EtcdKeys, AnOperationSeesOnlyEarlierOnes) {
  Put("a", "1");
  Put("c", "1");
  const auto response = Txn(R"(success {request_range {key:'a' range_end:'z'}}
      success {request_put {key:'a' value:'2' prev_kv:true}}
      success {request_txn {success {request_delete_range {key:'c' prev_kv:true}}}}
      success {request_range {key:'a' range_end:'z'}} success {request_put {key:'b'}})")
                            .Body<etcdserverpb::TxnResponse>();
  ASSERT_EQ(response.responses_size(), 5);
  EXPECT_EQ(response.header().revision(), 4);
  EXPECT_EQ(Pairs(response.responses(0).response_range().kvs()), "a1 c1 ");
  EXPECT_EQ(response.responses(0).response_range().header().revision(), 3);
  EXPECT_EQ(response.responses(1).response_put().prev_kv().value(), "1");
  const auto& deletion = response.responses(2).response_txn().responses().at(0);
  EXPECT_EQ(Pairs(deletion.response_delete_range().prev_kvs()), "c1 ");
  EXPECT_EQ(Pairs(response.responses(3).response_range().kvs()), "a2 ");
  EXPECT_EQ(response.responses(3).response_range().header().revision(), 4);
}

TEST_F(EtcdKeys, SortsFiltersAndLimitsAsEtcdDoes) {
  for (const std::string pair : {"d1", "c2", "b2", "a0"}) Put(pair.substr(0, 1), pair.substr(1));
  const struct {
    std::string options;
    std::string pairs;
    bool more;
  } cases[] = {
      {"limit:4", "a0 b2 c2 d1 ", false},
      {"limit:1 sort_order:DESCEND", "d1 ", true},
      {"limit:2 sort_order:ASCEND sort_target:MOD", "d1 c2 ", true},
      {"limit:1 sort_target:MOD", "b2 ", true},
      {"limit:1 sort_target:MOD min_mod_revision:1", "d1 ", true},
      {"sort_order:DESCEND sort_target:VALUE keys_only:true", "b c d a ", false},
      {"limit:2 max_create_revision:3", "c2 d1 ", false},
      {"limit:1 count_only:true", "", false},
  };
  for (const auto& one : cases) {
    const auto response = Range("key:'a' range_end:'z' " + one.options);
    EXPECT_EQ(Pairs(response.kvs()), one.pairs) << one.options;
    EXPECT_EQ(response.more(), one.more) << one.options;
    EXPECT_EQ(response.count(), 4) << one.options;
  }
}

TEST_F(EtcdKeys, LaterPagesHaveExactCounts) {
  for (const char* key : {"a", "b", "c", "d", "e"}) Put(key, "");
  EXPECT_EQ(Range("key:'a' range_end:'z' limit:2").count(), 5);
  Put("f", "");
  EXPECT_EQ(Range("key:'b\\0' range_end:'z' limit:2 revision:6").count(), 3);
  const auto last = Range("key:'d' range_end:'z' limit:2 revision:6");
  EXPECT_EQ(Pairs(last.kvs()), "d e ");
  EXPECT_EQ(last.count(), 2);
  EXPECT_FALSE(last.more());
  EXPECT_EQ(Range("key:'d' range_end:'z' limit:2 revision:7").count(), 3);
}

TEST_F(EtcdKeys, AStreamWaitsForItsClient) {
  for (const char* key : {"a", "b", "c", "d"}) Put(key, std::string(1 << 20, 'x'));
  const std::string all = "key:'a' range_end:'z'";
  FakeCall stream;
  stream.takes_pages = false;
  cluster_.Open(2, Rpc::kEtcdRangeStream, FromText<etcdserverpb::RangeRequest>(all), &stream);
  EXPECT_EQ(stream.encoded_pages.size(), 1u);
  EXPECT_EQ(Range(all).kvs_size(), 4) << "the waiting stream holds up no list";
  Put("e", "");
  stream.takes_pages = true;
  cluster_.TakeWaitingPage(&stream);
  cluster_.RunUntilDone(stream);
  etcdserverpb::RangeResponse whole;
  for (const auto& page : stream.TakePages<etcdserverpb::RangeStreamResponse>()) {
    EXPECT_FALSE(whole.has_header());
    whole.MergeFrom(page.range_response());
  }
  EXPECT_EQ(Pairs(whole.kvs()), "ax bx cx dx ");
  EXPECT_EQ(whole.header().revision(), 5);
  EXPECT_EQ(whole.count(), 4);
}

TEST_F(EtcdKeys, UnknownFieldsAreIgnoredAndHideNothing) {
  const std::string group = "\x9b\x06\x9c\x06";  // This is an empty group with the number 99.
  auto txn = FromText<etcdserverpb::TxnRequest>("success {request_put {key:'a' value:'1'}}");
  FakeCall newer, deep;
  cluster_.Start(2, Rpc::kEtcdTxn, group + txn.SerializeAsString(), &newer);
  cluster_.RunUntilDone(newer);
  EXPECT_EQ(Pairs(Range("key:'a'").kvs()), "a1 ");
  etcdserverpb::TxnRequest* inner = &txn;
  for (int i = 0; i < 40; ++i) inner = inner->add_failure()->mutable_request_txn();
  cluster_.Start(2, Rpc::kEtcdTxn, group + txn.SerializeAsString(), &deep);
  cluster_.RunUntilDone(deep);
  EXPECT_EQ(deep.result->message, "etcdserver: too many operations in txn request");
}

TEST_F(EtcdKeys, AListWhoseRevisionIsSweptBeginsAnew) {
  for (const char* key : {"a", "b"}) Put(key, std::string(1 << 20, 'x'));
  int reads = 0;
  cluster_.intercept = [&reads](StoreId, const range::Request& request) {
    std::optional<range::Response> response;
    if (request.operation != kv::Operation::kKeyspaceRead || ++reads != 2) return response;
    storage::v1::KeyspaceAnswer swept;
    swept.set_refusal(storage::v1::KEYSPACE_REFUSAL_COMPACTED);
    response.emplace().outcome = range::Outcome::kOk;
    response->body = swept.SerializeAsString();
    return response;
  };
  const auto listed = Range("key:'a' range_end:'z'");
  EXPECT_EQ(Pairs(listed.kvs()), "ax bx ");
  EXPECT_EQ(listed.count(), 2);
  EXPECT_GT(std::exchange(reads, 0), 2);
  const auto response =
      Txn("success {request_range {key:'a' range_end:'z'}}").Body<etcdserverpb::TxnResponse>();
  ASSERT_EQ(response.responses_size(), 1);
  EXPECT_EQ(Pairs(response.responses(0).response_range().kvs()), "ax bx ");
}

TEST_F(EtcdKeys, PermissionsCoverBranchesThatAreNotTaken) {
  const LowKeysSight sight;
  Caller caller;
  caller.sight = &sight;
  cluster_.caller = &caller;
  EXPECT_EQ(Put("a", "1"), 2);
  for (const FakeCall& call :
       {Txn("failure {request_txn {failure {request_put {key:'x'}}}}"), Txn("compare {key:'x'}"),
        AskRange("key:'a' range_end:'\\0'"),
        Ask<etcdserverpb::CompactionRequest>(Rpc::kEtcdCompact, "revision:2")}) {
    EXPECT_EQ(call.result->message, "etcdserver: permission denied");
  }
}

TEST_F(EtcdKeys, CompactionRefusesAtOnceAndSweepsLater) {
  for (const char* value : {"1", "2", "3"}) Put("a", value);
  ASSERT_TRUE(Ask<etcdserverpb::CompactionRequest>(Rpc::kEtcdCompact, "revision:3").ok());
  EXPECT_EQ(AskRange("key:'a' revision:2").result->message,
            "etcdserver: mvcc: required revision has been compacted");
  const uint64_t range = cluster_.RangeOf(api::KeyPrefix(cluster_.keyspace))->range_id();
  cluster_.TellObservers(range);
  const auto pass = [this](int seconds) {
    for (int i = 0; i < seconds; ++i) cluster_.Advance(std::chrono::seconds(1));
  };
  pass(55);
  EXPECT_EQ(Sweeps(), 0u);
  pass(15);
  EXPECT_EQ(Sweeps(), 1u);
  EXPECT_EQ(Pairs(Range("key:'a' revision:3").kvs()), "a2 ");
  ASSERT_TRUE(
      Ask<etcdserverpb::CompactionRequest>(Rpc::kEtcdCompact, "revision:4 physical:true").ok());
  EXPECT_EQ(Sweeps(), 2u);
}

}  // namespace
}  // namespace rasputin::server
