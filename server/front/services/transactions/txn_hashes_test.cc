// Tests which differences between two commits their hashes notice [H-26] [T-97].

#include "server/front/services/transactions/txn_hashes.h"

#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::server {
namespace {

std::pair<uint32_t, std::string> HashesOf(const std::string& text) {
  txn::v1::CommitRequest commit;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &commit)) << text;
  TxnRequest request;
  EXPECT_TRUE(ParseTxnRequest(absl::Cord(commit.SerializeAsString()), {}, &request).ok()) << text;
  return {FingerprintOfCommit(request), DigestOfOperations(request)};
}

TEST(TxnHashes, BothTellAllOperationsApart) {
  std::set<uint32_t> fingerprints;
  std::set<std::string> digests;
  for (const char* text : {
           "",
           "operations {get {key: 'a'}}",
           "operations {delete {key: 'a'}}",
           "operations {set {key: 'a'}}",
           "operations {set {key: 'a' value: 'bc'}}",
           "operations {set {key: 'ab' value: 'c'}}",
           "operations {set {key: 'a' lease_id: 1}}",
           "operations {set {key: 'a' keep_expiry: true}}",
           "operations {collection: 'c' set {key: 'a'}}",
           "operations {add {key: 'a' amount: 1}}",
           "operations {add {key: 'a' amount: -1}}",
           "appends {stream: 's' records {}}",
           "appends {stream: 't' records {}}",
           "appends {stream: 's' partition: 0 records {}}",
           "appends {stream: 's' records {value: 'v'}}",
           "appends {stream: 's' records {} records {}}",
           "appends {collection: 'c' stream: 's' records {}}",
           "positions {stream: 's' group: 'g' next_offset: 1}",
           "positions {stream: 's' group: 'g' next_offset: 2}",
       }) {
    const auto [fingerprint, digest] = HashesOf(text);
    EXPECT_TRUE(fingerprints.insert(fingerprint).second) << text;
    EXPECT_TRUE(digests.insert(digest).second) << text;
  }
}

TEST(TxnHashes, OnlyTheFingerprintSeesConditionsAndTheKey) {
  const std::string set = "operations {set {key: 'a'}}";
  std::set<uint32_t> fingerprints{HashesOf(set).first};
  for (const char* more : {
           "comparisons {key: 'a' absent: true}",
           "comparisons {key: 'a' present: true}",
           "comparisons {key: 'a' version: 1}",
           "comparisons {key: 'a' version: 2}",
           "comparisons {key: 'a' value: ''}",
           "comparisons {key: 'a' interval {}}",
           "comparisons {key: 'a' interval {end: 'b'}}",
           "comparisons {key: 'a' interval {rows {key: 'a' version: 1}}}",
           "otherwise {get {key: 'a'}}",
           "idempotency_key: 'k'",
       }) {
    EXPECT_TRUE(fingerprints.insert(HashesOf(set + more).first).second) << more;
    EXPECT_EQ(HashesOf(set + more).second, HashesOf(set).second) << more;
  }
}

TEST(TxnHashes, NeitherSeesWhatARepeatMayChange) {
  EXPECT_EQ(HashesOf("operations {set {key: 'a'}}"),
            HashesOf("turn: 't' operations {collection: 'default' set {key: 'a' "
                     "expires_after_ms: 5}}"));
}

// Nodes of all versions compare it, and backups keep it.
TEST(TxnHashes, TheDigestNeverChanges) {
  EXPECT_EQ(absl::BytesToHexString(HashesOf("operations {set {key: 'a' value: 'b'}}").second),
            "b7a43e574856e8c42ba88481a3c928c518633af7cda2eaf6f410030a7490ba59");
}

}  // namespace
}  // namespace rasputin::server
