// Checks which transactions are refused for their form, and with which error.

#include "server/front/services/etcd/keys/key_checks.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "google/protobuf/text_format.h"

namespace rasputin::server {
namespace {

std::optional<EtcdError> Verdict(const std::string& text, EtcdTxnTraits* traits = nullptr) {
  etcdserverpb::TxnRequest txn;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &txn)) << text;
  EtcdTxnTraits unused;
  return CheckEtcdTxn(txn, 4, traits == nullptr ? &unused : traits);
}

std::string ThenPut(const std::string& key) { return "success {request_put {key:'" + key + "'}}"; }
std::string ThenDelete(const std::string& key, const std::string& end) {
  return "success {request_delete_range {key:'" + key + "' range_end:'" + end + "'}}";
}
std::string ThenNested(const std::string& txn) { return "success {request_txn {" + txn + "}}"; }

TEST(KeyChecks, NoPathChangesAKeyTwice) {
  const std::string else_put = "failure {request_put {key:'b'}}";
  for (const std::string& twice : {
           ThenPut("b") + ThenPut("b"),
           ThenPut("b") + ThenDelete("a", "c"),
           ThenPut("b") + ThenDelete("a", "\\0"),
           ThenNested(ThenPut("b")) + ThenNested(ThenDelete("b", "")),
           ThenNested(else_put) + ThenPut("b"),
           ThenDelete("a", "z") + ThenDelete("b", "c") + ThenPut("d"),
           ThenDelete("b", "c") + ThenDelete("e", "z") + ThenDelete("a", "f") + ThenPut("x"),
       }) {
    EXPECT_EQ(Verdict(twice), EtcdError::kDuplicateKey) << twice;
  }
  for (const std::string& once : {
           ThenPut("b") + else_put,
           ThenNested(ThenDelete("a", "c") + else_put),
           ThenDelete("a", "b") + ThenDelete("a", "b") + ThenPut("b"),
           ThenDelete("c", "a") + ThenPut("b") + ThenPut("c"),
       }) {
    EXPECT_EQ(Verdict(once), std::nullopt) << once;
  }
}

TEST(KeyChecks, FormComesBeforeDuplicates) {
  const std::string twice = ThenPut("a") + ThenPut("a");
  EXPECT_EQ(Verdict(twice + "failure {}"), EtcdError::kKeyNotFound);
  EXPECT_EQ(Verdict(twice + "compare {} failure {}"), EtcdError::kEmptyKey);
  EXPECT_EQ(Verdict(twice + ThenNested(twice)), EtcdError::kTooManyOperations);
  EXPECT_EQ(Verdict("success {request_put {key:'a' value:'x' ignore_value:true}}"),
            EtcdError::kValueProvided);
  EXPECT_EQ(Verdict("success {request_range {key:'a' sort_order:7}}"),
            EtcdError::kInvalidSortOption);
  EXPECT_EQ(Verdict(ThenPut(std::string(kEtcdKeyBytesMax + 1, 'k'))), EtcdError::kRequestTooLarge);
}

TEST(KeyChecks, OnlyTheCompactionKeyPassesTheQuota) {
  EtcdTxnTraits traits;
  ASSERT_EQ(Verdict(ThenPut("compact_rev_key") + ThenDelete("a", ""), &traits), std::nullopt);
  EXPECT_FALSE(traits.needs_quota);
  ASSERT_EQ(Verdict(ThenPut("compact_rev_key") + "failure {request_put {key:'b'}}", &traits),
            std::nullopt);
  EXPECT_TRUE(traits.needs_quota);
}

TEST(KeyChecks, NestingIsBoundedBeforeParsing) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::TxnRequest* inner = &txn;
  for (int i = 1; i < kEtcdNestingMax; ++i) inner = inner->add_failure()->mutable_request_txn();
  EXPECT_EQ(CountEtcdTxnElements(txn.SerializeAsString(), 128), kEtcdNestingMax - 1);
  inner->add_success()->mutable_request_txn();
  EXPECT_EQ(CountEtcdTxnElements(txn.SerializeAsString(), 128), std::nullopt);
}

TEST(KeyChecks, EachListMayBeAsLongAsTheOptionSays) {
  constexpr int kOperations = 25'000;
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < kOperations; ++i) {
    txn.add_compare()->set_key("a");
    txn.add_success()->mutable_request_put()->set_key(std::to_string(i));
    txn.add_failure()->mutable_request_delete_range()->set_key(std::to_string(i));
  }
  EtcdTxnTraits traits;
  EXPECT_EQ(CountEtcdTxnElements(txn.SerializeAsString(), kOperations), 3 * kOperations);
  EXPECT_EQ(CheckEtcdTxn(txn, kOperations, &traits), std::nullopt);
  EXPECT_EQ(CountEtcdTxnElements(txn.SerializeAsString(), 128), std::nullopt);
}

}  // namespace
}  // namespace rasputin::server
