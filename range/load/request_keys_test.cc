// Each kind of request gives the keys that its user knows.

#include "range/load/request_keys.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "kv/log/log_keys.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

class RequestKeysTest : public testing::Test {
 protected:
  static std::string Full(const std::string& key) { return CollectionPrefix(5) + key; }

  // Returns a text such as "a b! s/3!", in which writes have the mark.
  std::string KeysOf(int collection_type, kv::Operation operation, const std::string& first_key,
                     const std::string& body = "") {
    std::string text;
    for (const KeyUse& use :
         KeysOfRequest(collection_type, operation, Full(first_key), absl::Cord(body), &random_)) {
      EXPECT_EQ(use.key.substr(0, 8), Full(""));
      absl::StrAppend(&text, text.empty() ? "" : " ", UserKey(use.key),
                      use.partition.has_value() ? absl::StrCat("/", *use.partition) : "",
                      use.writes ? "!" : "");
    }
    return text;
  }

  uint64_t random_ = 0;
};

TEST_F(RequestKeysTest, ItemsAreNamedWithoutTheirRows) {
  using kv::Operation;
  const std::string head = kv::LogHeadKey(kv::LogPartitionKey("s", 3));
  EXPECT_EQ(KeysOf(0, Operation::kCas, "a"), "a!");
  EXPECT_EQ(KeysOf(0, Operation::kScan, "a"), "");
  EXPECT_EQ(KeysOf(type::v1::COLLECTION_TYPE_LOG, Operation::kLogAppend, head), "s/3!");
  EXPECT_EQ(KeysOf(type::v1::COLLECTION_TYPE_LOG, Operation::kGet, head), "");
  EXPECT_EQ(KeysOf(type::v1::COLLECTION_TYPE_OBJECT, Operation::kObjectRead, kv::ItemKey("o", "c")),
            "o");
  EXPECT_EQ(KeysOf(type::v1::COLLECTION_TYPE_OBJECT, Operation::kObjectRead, kv::ItemKey("o")), "");
  EXPECT_EQ(KeysOf(type::v1::COLLECTION_TYPE_TIMESERIES, Operation::kGet, "a"), "");
  EXPECT_EQ(KeysOf(type::v1::COLLECTION_TYPE_ETCD, Operation::kGet, "a"), "");
}

TEST_F(RequestKeysTest, ACommitGivesEachOfItsKeysOnce) {
  storage::v1::Transaction txn;
  for (const char* key : {"a", "b", "interval"}) txn.add_comparisons()->set_key(Full(key));
  txn.mutable_comparisons(2)->mutable_interval()->set_end(Full("z"));
  for (const char* key : {"b", "c", "hidden"}) {
    txn.add_operations()->set_key(Full(key));
    txn.mutable_operations()->rbegin()->set_kind(storage::v1::TxnOperation::KIND_ADD);
  }
  txn.mutable_operations(1)->set_kind(storage::v1::TxnOperation::KIND_GET);
  txn.mutable_operations(2)->set_hidden(true);
  const std::string body = txn.SerializeAsString();
  EXPECT_EQ(KeysOf(0, kv::Operation::kCommit, "a", body), "a b! c");
  for (size_t size = 0; size < body.size(); ++size) {
    EXPECT_LE(KeysOf(0, kv::Operation::kCommit, "a", body.substr(0, size)).size(), 6u);
  }
  for (int i = 0; i < 100; ++i) txn.add_comparisons()->set_key(Full(std::to_string(i)));
  const absl::Cord large(txn.SerializeAsString());
  EXPECT_LE(KeysOfRequest(0, kv::Operation::kCommit, Full("a"), large, &random_).size(),
            kRequestKeysMax);
}

TEST_F(RequestKeysTest, AGroupGivesTheKeysOfOneMember) {
  storage::v1::TxnPart part;
  for (const uint32_t member : {0, 1}) {
    for (const std::string& key : {std::string("hot"), std::to_string(member)}) {
      storage::v1::TxnParticipant* one = part.add_participants();
      one->set_member(member);
      one->set_key(Full(key));
      if (key == "hot") one->mutable_write()->set_kind(storage::v1::TxnOperation::KIND_SET);
    }
  }
  std::set<std::string> seen;
  for (int i = 0; i < 30; ++i) {
    seen.insert(KeysOf(0, kv::Operation::kPrepare, "0", part.SerializeAsString()));
  }
  EXPECT_EQ(seen, (std::set<std::string>{"hot! 0", "hot! 1"}));
}

TEST_F(RequestKeysTest, AKeyspaceGivesTheKeysOfEtcd) {
  constexpr int kEtcd = type::v1::COLLECTION_TYPE_ETCD;
  etcdserverpb::TxnRequest txn;
  for (const char* key : {"a", "interval"}) txn.add_compare()->set_key(key);
  txn.mutable_compare(1)->set_range_end("z");
  etcdserverpb::PutRequest* put = txn.add_success()->mutable_request_put();
  put->set_key("b");
  put->set_value("v");
  txn.add_success()->mutable_request_range()->set_key("c");
  txn.add_success()->mutable_request_delete_range()->set_key("d");
  etcdserverpb::RangeRequest* listing = txn.add_success()->mutable_request_range();
  listing->set_key("e");
  listing->set_range_end("z");
  storage::v1::KeyspaceWrite write;
  write.add_transactions()->set_request(txn.SerializeAsString());
  EXPECT_EQ(KeysOf(kEtcd, kv::Operation::kKeyspaceWrite, "", write.SerializeAsString()),
            "a b! c d!");
  storage::v1::KeyspaceRead read;
  read.set_transaction(txn.SerializeAsString());
  EXPECT_EQ(KeysOf(kEtcd, kv::Operation::kKeyspaceRead, "", read.SerializeAsString()), "a b! c d!");
  read.mutable_page()->mutable_keys()->set_start("k");
  EXPECT_EQ(KeysOf(kEtcd, kv::Operation::kKeyspaceRead, "", read.SerializeAsString()), "");
  read.mutable_page()->mutable_keys()->set_end(std::string("k\0", 2));
  EXPECT_EQ(KeysOf(kEtcd, kv::Operation::kKeyspaceRead, "", read.SerializeAsString()), "k");
}

}  // namespace
}  // namespace rasputin::range
