// Hashes keyspaces through a real front end.

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "kv/engine/engine.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

// The first three of four stores have replicas.
class EtcdHashTest : public ::testing::Test {
 protected:
  void SetUp() override { cluster_.CreateKeyspace("k8s"); }

  void Put(const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    ASSERT_TRUE(cluster_.Call(1, Rpc::kEtcdPut, put).ok());
  }
  void Compact(int64_t revision, bool physical) {
    etcdserverpb::CompactionRequest compaction;
    compaction.set_revision(revision);
    compaction.set_physical(physical);
    ASSERT_TRUE(cluster_.Call(1, Rpc::kEtcdCompact, compaction).ok());
  }
  FakeCall Ask(int64_t revision, uint64_t store = 2) {
    etcdserverpb::HashKVRequest request;
    request.set_revision(revision);
    return cluster_.Call(store, Rpc::kEtcdHashKV, request);
  }
  etcdserverpb::HashKVResponse Answer(int64_t revision, uint64_t store = 2) {
    const FakeCall call = Ask(revision, store);
    EXPECT_TRUE(call.ok()) << call.result->message;
    return call.Body<etcdserverpb::HashKVResponse>();
  }
  // Flips a bit of the stored value that ends so.
  void Falsify(const std::string& ending) {
    kv::EngineBatch batch;
    const auto row = cluster_.engine()->NewIterator("", "");
    for (row->Seek(""); row->Valid(); row->Next()) {
      if (!absl::EndsWith(row->value(), ending)) continue;
      std::string value(row->value());
      value.back() ^= 1;
      batch.Put(std::string(row->key()), value);
    }
    ASSERT_EQ(batch.edits().size(), 1u);
    ASSERT_TRUE(cluster_.engine()->Write(batch).ok());
  }

  FakeCluster cluster_{4, {}, 3};
};

TEST_F(EtcdHashTest, ARevisionKeepsItsHashAndTheErrorsAreEtcds) {
  Put("a", "1");
  Put("b", "2");
  const etcdserverpb::HashKVResponse first = Answer(0);
  EXPECT_EQ(first.hash_revision(), 3);
  EXPECT_EQ(first.compact_revision(), -1);
  Put("a", "3");
  EXPECT_NE(Answer(0).hash(), first.hash());
  EXPECT_EQ(Answer(3, /*store=*/1).hash(), first.hash());
  EXPECT_EQ(Answer(3).header().revision(), 4);
  EXPECT_EQ(Ask(5).result->message, "etcdserver: mvcc: required revision is a future revision");
  Compact(3, /*physical=*/false);
  EXPECT_EQ(Answer(3).compact_revision(), 3);
  EXPECT_EQ(Ask(2).result->message, "etcdserver: mvcc: required revision has been compacted");
}

TEST_F(EtcdHashTest, EveryValueCountsThatCanBeReadOnAnyPage) {
  const std::string filler(600'000, 'x');
  for (int round = 0; round < 2; ++round) {
    for (int key = 0; key < 4; ++key) Put(absl::StrCat(key), absl::StrCat(filler, key, round, "z"));
  }
  Compact(5, /*physical=*/true);
  for (const char* ending : {"x00z", "x30z", "x01z", "x31z"}) {
    const uint32_t before = Answer(0).hash();
    Falsify(ending);
    EXPECT_NE(Answer(0).hash(), before) << ending;
  }
}

TEST_F(EtcdHashTest, OnlyTheWholeHashCoversLeases) {
  const auto whole = [this] {
    const FakeCall call = cluster_.Call(2, Rpc::kEtcdHash, etcdserverpb::HashRequest());
    return call.Body<etcdserverpb::HashResponse>().hash();
  };
  Put("a", "1");
  const uint32_t whole_before = whole();
  const uint32_t keys_before = Answer(0).hash();
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(100);
  ASSERT_TRUE(cluster_.Call(1, Rpc::kEtcdLeaseGrant, grant).ok());
  EXPECT_NE(whole(), whole_before);
  EXPECT_EQ(Answer(0).hash(), keys_before);
}

TEST_F(EtcdHashTest, NoOtherStoreAnswersInThePlaceOfThisOne) {
  Put("a", "1");
  EXPECT_TRUE(absl::StrContains(Ask(0, /*store=*/4).result->message, "has no replica"));
  cluster_.intercept = [](StoreId store, const range::Request& request) {
    std::optional<range::Response> refusal;
    if (store == StoreId(2) && kv::IsOfKeyspaces(request.operation)) {
      refusal = range::Refuse(range::Outcome::kNotLeader);
    }
    return refusal;
  };
  EXPECT_FALSE(Ask(0).ok());
  EXPECT_TRUE(Ask(0, /*store=*/3).ok());
}

}  // namespace
}  // namespace rasputin::server
