// Compares the bytes that the protocols write and read with those of the generated messages.

#include "client/cli/bench/protocol.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "etcd/rpc.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(RasputinProtocol, WritesTheBytesOfTheGeneratedMessage) {
  for (const size_t bytes : {1, 127, 128, 1 << 20}) {
    std::vector<BenchRequest> table = {{}, {{Action::kCas, 1, 1234567890}, {}}};
    table[1].id.set_client_id(~uint64_t{0});
    kv::v1::PipelineRequest expected;
    expected.add_operations()->set_id(1);
    kv::v1::CasRequest* cas = expected.mutable_operations(0)->mutable_cas();
    cas->set_collection("default");
    cas->set_key(BenchKey(1234567890));
    *cas->mutable_request_id() = table[1].id;
    cas->set_value(BenchValue(1234567890, bytes));
    cas->set_expected_value(cas->value());
    WireWriter writer;
    RasputinProtocol({10, bytes})->EncodeBatch({table, {1}}, &writer);
    EXPECT_TRUE(writer.bytes() == expected.SerializeAsString()) << bytes;
  }
}

TEST(RasputinProtocol, AcceptsOnlyAScanWithAllItsRows) {
  const auto protocol = RasputinProtocol({10, 16});
  kv::v1::ScanResponse page;
  for (const uint64_t key : {8, 9}) page.add_rows()->set_value(BenchValue(key, 16));
  const std::string bytes = page.SerializeAsString();
  EXPECT_EQ(protocol->Check({Action::kScan, 5, 8}, bytes), "");
  EXPECT_NE(protocol->Check({Action::kScan, 1, 8}, bytes), "");
  EXPECT_NE(protocol->Check({Action::kScan, 2, 7}, bytes), "");
  for (size_t length = 0; length < bytes.size(); ++length) {
    EXPECT_NE(protocol->Check({Action::kScan, 2, 8}, bytes.substr(0, length)), "") << length;
  }
}

TEST(Protocols, BothCompareAndWriteTheSameKeyInEachThird) {
  const BenchRequest request = {{Action::kTransferCommit, 1, 24}, {}, {7, 8, 9}};
  const auto encode = [&](const Protocol& protocol) {
    WireWriter writer;
    protocol.Encode(request, &writer);
    EXPECT_EQ(protocol.Check(request.operation, ""), kConflict);
    return std::string(writer.bytes());
  };
  txn::v1::CommitRequest ours;
  etcdserverpb::TxnRequest theirs;
  ASSERT_TRUE(ours.ParseFromString(encode(*RasputinProtocol({30, 16}))));
  ASSERT_TRUE(theirs.ParseFromString(encode(*EtcdProtocol({30, 16}))));
  for (int i = 0; i < 3; ++i) {
    const std::string key = BenchKey(4 + 10 * i);
    EXPECT_EQ(ours.comparisons().at(i).key(), key);
    EXPECT_EQ(ours.comparisons().at(i).version(), 7u + i);
    EXPECT_EQ(ours.operations().at(i).set().key(), key);
    EXPECT_EQ(theirs.compare().at(i).key(), key);
    EXPECT_EQ(theirs.compare().at(i).mod_revision(), 7 + i);
    EXPECT_EQ(theirs.success().at(i).request_put().value(), ours.operations(i).set().value());
  }
}

TEST(EtcdProtocol, AnUpdateComparesTheRevisionAndFailsWithoutItsKey) {
  const auto protocol = EtcdProtocol({10, 16});
  const BenchRequest request = {{Action::kUpdate, 1, 3}, {}};
  etcdserverpb::TxnRequest expected;
  etcdserverpb::Compare* compare = expected.add_compare();
  compare->set_result(etcdserverpb::Compare::GREATER);
  compare->set_target(etcdserverpb::Compare::MOD);
  compare->set_key(BenchKey(3));
  compare->set_mod_revision(0);
  etcdserverpb::PutRequest* put = expected.add_success()->mutable_request_put();
  put->set_key(BenchKey(3));
  put->set_value(BenchValue(3, 16));
  expected.add_failure()->mutable_request_range()->set_key(BenchKey(3));
  WireWriter writer;
  protocol->Encode(request, &writer);
  EXPECT_TRUE(writer.bytes() == expected.SerializeAsString());

  etcdserverpb::TxnResponse response;
  EXPECT_NE(protocol->Check(request.operation, response.SerializeAsString()), "");
  response.set_succeeded(true);
  EXPECT_EQ(protocol->Check(request.operation, response.SerializeAsString()), "");
}

TEST(EtcdProtocol, WritesAKeyOnceInATxnAndStillPairsTheResults) {
  const auto protocol = EtcdProtocol({10, 16});
  const std::vector<BenchRequest> table = {{{Action::kSet, 1, 3}, {}},
                                           {{Action::kSet, 1, 3}, {}},
                                           {{Action::kGet, 1, 3}, {}},
                                           {{Action::kCas, 1, 4}, {}}};
  const std::vector<uint32_t> places = {0, 1, 2, 3};
  WireWriter writer;
  protocol->EncodeBatch({table, places}, &writer);
  etcdserverpb::TxnRequest request;
  ASSERT_TRUE(request.ParseFromString(std::string(writer.bytes())));
  ASSERT_EQ(request.success_size(), 3);
  EXPECT_EQ(request.success(0).request_put().value(), BenchValue(3, 16));
  EXPECT_EQ(request.success(1).request_range().key(), BenchKey(3));
  ASSERT_EQ(request.success(2).request_txn().compare_size(), 1);
  EXPECT_EQ(request.success(2).request_txn().compare(0).value(), BenchValue(4, 16));

  etcdserverpb::TxnResponse response;
  response.add_responses()->mutable_response_put()->mutable_header()->set_revision(7);
  response.add_responses()->mutable_response_range()->add_kvs()->set_value(BenchValue(3, 16));
  response.add_responses()->mutable_response_txn()->set_succeeded(false);
  std::vector<std::string> errors;
  protocol->CheckBatch({table, places}, response.SerializeAsString(),
                       [&](uint32_t, absl::string_view error) { errors.emplace_back(error); });
  EXPECT_THAT(errors, ElementsAre("", "", "", HasSubstr("cas")));
}

}  // namespace

}  // namespace rasputin::client
