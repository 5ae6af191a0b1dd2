// Tests what a CommitRequest may contain, and how its keys are bound to collections.

#include "server/front/services/transactions/txn_request.h"

#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::server {
namespace {

std::string Encode(const std::string& text) {
  txn::v1::CommitRequest request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
  return request.SerializeAsString();
}

std::string ErrorOf(const std::string& encoded, const kv::Limits& limits = {}) {
  TxnRequest request;
  return std::string(ParseTxnRequest(absl::Cord(encoded), limits, &request).message());
}

// Repeats a text with ascending numbers of four digits in the middle.
std::string Many(int count, const std::string& before, const std::string& after) {
  std::string text;
  for (int i = 0; i < count; ++i) absl::StrAppend(&text, before, 1000 + i, after);
  return text;
}

TEST(TxnRequest, NamesWhatIsWrong) {
  const std::pair<std::string, const char*> cases[] = {
      {Encode("comparisons {key: 'a'}"), "no condition"},
      {Encode("comparisons {absent: true}"), "key is empty"},
      {Encode("comparisons {key: 'a' version: 0}"), "version 0"},
      {Encode("comparisons {key: 'a' present: false}"), "is false"},
      {Encode("comparisons {key: 'b' interval {end: 'b'}}"), "interval is empty"},
      {Encode("comparisons {key: 'b' interval {rows {key: 'a' version: 1}}}"), "outside"},
      {Encode("comparisons {interval {end: 'b' rows {key: 'b' version: 1}}}"), "outside"},
      {Encode("comparisons {interval {rows {key: 'b'}}}"), "lacks"},
      {Encode("comparisons {interval {rows [{key: 'b' version: 1}, {key: 'b' version: 1}]}}"),
       "do not ascend"},
      {Encode("operations {}"), "operation is empty"},
      {Encode("otherwise {get {}}"), "key is empty"},
      {Encode("operations {set {key: 'a' expires_after_ms: 9000000000000}}"), "expires_after_ms"},
      {Encode("otherwise {set {key: 'a'}} otherwise {collection: 'default' delete {key: 'a'}}"),
       "otherwise[0] and otherwise[1] write the same key"},
      {Encode("request_id {client_id: 1}"), "sequence is 0"},
      {"\x28\x01", "field 5 of CommitRequest is unknown"},
      {"\x10\x01", "wrong type"},
      {"\x12\x06\x12\x01k\x12\x01l", "more than once"},
      {"\x12\x07\x12\x01k\x28\x01\x38\x01", "give only one"},
      {"\x1a\x08\x12\x06\x12\x01k\x22\x01v", "field 4 of GetOperation"},
      {"\x12\x07\x12", "not a CommitRequest"},
  };
  for (const auto& [encoded, message] : cases) {
    EXPECT_TRUE(absl::StrContains(ErrorOf(encoded), message))
        << message << ": " << ErrorOf(encoded);
  }
}

TEST(TxnRequest, TakesAsMuchAsItsLimitsSay) {
  const std::string gets = Many(1024, "operations {get {key: '", "'}}");
  const std::string sets = Many(1024, "operations {set {key: '", "'}}");
  EXPECT_EQ(ErrorOf(Encode(gets + sets)), "");
  EXPECT_EQ(ErrorOf(Encode(gets + sets + gets)),
            "a branch has 2049 or more operations; the limit is 2048");
  EXPECT_EQ(ErrorOf(Encode(gets + "otherwise {get {key: 'x'}}")),
            "the transaction has 1025 different keys and intervals; the limit is 1024");
  const std::string tail = std::string(8188, 'k') + "'}}";
  EXPECT_EQ(ErrorOf(Encode(Many(128, "operations {get {key: '", tail))), "");
  EXPECT_EQ(ErrorOf(Encode(Many(129, "operations {get {key: '", tail))),
            "the transaction has 1056768 bytes of keys; the limit is 1048576");
  const auto interval = [](int rows) {
    return Encode("comparisons {interval {" + Many(rows, "rows {version: 1 key: '", "'}") + "}}");
  };
  EXPECT_EQ(ErrorOf(interval(1000)), "");
  EXPECT_EQ(ErrorOf(interval(1001)), "an interval has 1001 or more rows; the limit is 1000");
  const std::string set = Encode("operations {set {key: 'ab' value: 'cde'}}");
  EXPECT_EQ(ErrorOf(set, {1, 3, 13}), "a key has 2 bytes; the limit is 1");
  EXPECT_EQ(ErrorOf(set, {2, 2, 13}), "a value has 3 bytes; the limit is 2");
  EXPECT_EQ(ErrorOf(set, {2, 3, 12}), "the request has 13 bytes; the limit is 12");
}

TEST(TxnRequest, BindsEachKeyToItsCollection) {
  TxnRequest request;
  const absl::Cord encoded(
      Encode("comparisons {collection: 'c' interval {}} comparisons {interval {end: 'z'}}"
             "otherwise {set {key: 'a'}} otherwise {collection: 'c' set {key: 'a'}}"));
  ASSERT_TRUE(ParseTxnRequest(encoded, {}, &request).ok());
  ASSERT_EQ(request.collections.size(), 2u);
  EXPECT_EQ(request.collections[1].name, "default");
  request.collections[0].id = 7;
  request.collections[1].id = 2;
  request.BindCollections();
  EXPECT_EQ(request.transaction->comparisons(0).key(), api::KeyPrefix(7));
  EXPECT_EQ(request.transaction->comparisons(0).interval().end(), api::KeyPrefix(8));
  EXPECT_EQ(request.transaction->comparisons(1).interval().end(), api::FullKey(2, "z"));
  EXPECT_EQ(request.transaction->otherwise(0).key(), api::FullKey(2, "a"));
  EXPECT_EQ(request.transaction->otherwise(1).key(), api::FullKey(7, "a"));
}

}  // namespace

}  // namespace rasputin::server
