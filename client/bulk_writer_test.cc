// Batches to a node that refuses, overloads and loses answers.

#include "client/bulk_writer.h"

#include <gtest/gtest.h>

#include <string>

#include "client/status.h"
#include "client/testing/fake_server.h"

namespace rasputin::client {
namespace {

class BulkWriterTest : public testing::Test {
 protected:
  static kv::v1::BatchOperation SetOf(const std::string& key, const std::string& value) {
    kv::v1::BatchOperation operation;
    operation.mutable_set()->set_key(key);
    operation.mutable_set()->set_value(value);
    return operation;
  }

  static ClientOptions Options(const std::string& address) {
    ClientOptions options;
    options.endpoints = {address};
    options.connect_time_max = std::chrono::milliseconds(200);
    return options;
  }

  static BulkOptions Small() {
    BulkOptions options;
    options.operations_max = 4;
    return options;
  }

  FakeServer server_;
  Client client_{Options(server_.address())};
};

TEST_F(BulkWriterTest, WritesEveryKeyAndCountsThem) {
  BulkWriter writer(&client_, Small());
  for (int i = 0; i < 1000; ++i) {
    ASSERT_TRUE(writer.Add(SetOf("k" + std::to_string(i), std::to_string(i)), 0).ok());
  }
  EXPECT_TRUE(writer.Finish().ok());
  EXPECT_EQ(writer.done(), 1000u);
  for (int i = 0; i < 1000; ++i) {
    EXPECT_EQ(server_.Value("k" + std::to_string(i)), std::to_string(i));
  }
}

TEST_F(BulkWriterTest, SaysWhatItGivesUpWithoutFinish) {
  std::string lines;
  ClientOptions options = Options(server_.address());
  options.logger = ClientLogger([&](auto, const std::string& line) { lines += line; });
  Client client(options);
  for (const bool finishes : {true, false}) {
    EXPECT_EQ(lines, "");
    BulkWriter writer(&client, Small());
    for (int i = 0; i < 7; ++i) ASSERT_TRUE(writer.Add(SetOf(std::to_string(i), ""), 0).ok());
    EXPECT_TRUE(!finishes || writer.Finish().ok());
  }
  EXPECT_NE(lines.find("given up 3 operations"), std::string::npos) << lines;
}

TEST_F(BulkWriterTest, TheLastValueOfAKeyHolds) {
  BulkWriter writer(&client_, Small());
  for (int i = 0; i < 3000; ++i) {
    ASSERT_TRUE(writer.Add(SetOf("k" + std::to_string(i % 7), std::to_string(i)), 0).ok());
  }
  EXPECT_TRUE(writer.Finish().ok());
  for (int i = 2993; i < 3000; ++i) {
    EXPECT_EQ(server_.Value("k" + std::to_string(i % 7)), std::to_string(i));
  }
}

TEST_F(BulkWriterTest, SendsAgainWhatWasNotExecutedAndOnlyThat) {
  FakeFailure busy;
  busy.code = 8;
  busy.reason = v1::ERROR_REASON_OVERLOADED;
  server_.Fail("Batch:b", busy, 3);
  server_.Fail("Batch", busy, 7);
  FakeFailure lost;
  lost.executed = true;
  server_.Fail("Batch", lost);
  BulkWriter writer(&client_, Small());
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(writer.Add(SetOf(key, key), 0).ok());
  EXPECT_TRUE(writer.Finish().ok());
  EXPECT_EQ(writer.done(), 3u);
  EXPECT_EQ(server_.Value("b"), "b");
  EXPECT_TRUE(writer.TakeRefusals().empty());
}

// Else the first attempt, if it was only late, would undo what was written to the key meanwhile.
TEST_F(BulkWriterTest, WhatMayStillBeExecutedIsSentAgainAsTheSameRequest) {
  server_.Put("a", "v");
  FakeFailure late;
  late.executed = true;
  late.hangs = true;
  server_.Fail("Batch", late);
  ClientOptions options = Options(server_.address());
  options.deadline = std::chrono::milliseconds(300);
  Client client(options);
  BulkWriter writer(&client, Small());
  kv::v1::BatchOperation removal;
  removal.mutable_delete_()->set_key("a");
  ASSERT_TRUE(writer.Add(removal, 0).ok());
  EXPECT_TRUE(writer.Finish().ok());
  EXPECT_EQ(server_.Calls("Batch"), 2);
  EXPECT_EQ(writer.removed(), 1u) << "another request would have found nothing";
}

TEST_F(BulkWriterTest, EndsWithAnUnknownOutcomeWhenARepeatIsRefusedForGood) {
  FakeFailure dropped;
  dropped.code = 5;
  dropped.reason = v1::ERROR_REASON_NOT_FOUND;
  server_.Fail("Batch", FakeFailure());
  server_.Fail("Batch", dropped, 5);
  BulkWriter writer(&client_, Small());
  ASSERT_TRUE(writer.Add(SetOf("a", "v"), 0).ok());
  EXPECT_TRUE(OutcomeIsUnknown(writer.Finish()));
  EXPECT_EQ(server_.Calls("Batch"), 3);
}

TEST_F(BulkWriterTest, NamesWhatBreaksARuleAndWritesTheRest) {
  FakeFailure wrong;
  wrong.code = 3;
  wrong.reason = v1::ERROR_REASON_INVALID_ARGUMENT;
  server_.Fail("Batch:c", wrong);
  // As a whole: the halves are tried.
  server_.Fail("Batch", wrong, 2);
  BulkWriter writer(&client_, Small());
  for (const char* key : {"a", "b", "c", "d"}) {
    ASSERT_TRUE(writer.Add(SetOf(key, key), static_cast<uint64_t>(key[0])).ok());
  }
  EXPECT_TRUE(writer.Finish().ok());
  const auto refusals = writer.TakeRefusals();
  ASSERT_EQ(refusals.size(), 1u);
  EXPECT_EQ(refusals[0].tag, static_cast<uint64_t>('c'));
  EXPECT_EQ(writer.done(), 3u);
}

TEST_F(BulkWriterTest, EndsAtTheQuotaAndBlamesNoRow) {
  FakeFailure full;
  full.code = 8;
  full.reason = v1::ERROR_REASON_QUOTA_EXCEEDED;
  server_.Fail("Batch:a", full);
  BulkWriter writer(&client_, Small());
  ASSERT_TRUE(writer.Add(SetOf("a", "v"), 0).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(writer.Finish()));
  EXPECT_TRUE(writer.TakeRefusals().empty());
}

TEST_F(BulkWriterTest, EndsWhereNoNodeCanBeReached) {
  Client nowhere(Options(DeadAddress()));
  BulkWriter writer(&nowhere, Small());
  absl::Status status;
  for (int i = 0; i < 1000 && status.ok(); ++i) {
    status = writer.Add(SetOf("k" + std::to_string(i), "v"), 0);
  }
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_FALSE(writer.Finish().ok());
  EXPECT_EQ(writer.done(), 0u);
}

}  // namespace
}  // namespace rasputin::client
