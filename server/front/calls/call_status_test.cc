// Tests errors as clients receive them. They must fit into the trailers of a call.

#include "server/front/calls/call_status.h"

#include <gtest/gtest.h>

#include "api/route/router.h"
#include "server/front/calls/conflict_key.h"

namespace rasputin::server {
namespace {

constexpr size_t kTrailerBytesMax = 8 << 10;  // gRPC clients accept this much by default.

class CallStatusTest : public ::testing::Test {
 protected:
  // Returns the detail of the answer "not leader, try store 3 in 50 ms" from range 2 with these
  // bounds.
  rasputin::v1::ErrorDetail DetailWith(const std::string& start, const std::string& end) {
    type::v1::RangeDescriptor range;
    range.set_range_id(2);
    range.set_generation(1);
    range.set_start_key(start);
    range.set_end_key(end);
    router_.Learn(range);
    type::v1::StoreDescriptor store;
    store.set_store_id(3);
    store.set_client_address("node3:8880");
    router_.LearnStore(store);
    RangeAnswer answer;
    answer.range = consensus::RangeId(2);
    answer.response.outcome = range::Outcome::kNotLeader;
    answer.response.leader_store = consensus::StoreId(3);
    answer.response.retry_after = std::chrono::milliseconds(50);
    const CallResult result = ToCallResult(answer, router_);
    EXPECT_EQ(result.code, absl::StatusCode::kUnavailable);
    // Binary metadata travels as base64, beside the message.
    EXPECT_LT(result.details.size() * 4 / 3 + result.message.size(), kTrailerBytesMax / 2);
    google::rpc::Status status;
    EXPECT_TRUE(status.ParseFromString(result.details));
    rasputin::v1::ErrorDetail detail;
    EXPECT_TRUE(status.details(0).UnpackTo(&detail));
    return detail;
  }

  api::Router router_;
};

TEST_F(CallStatusTest, NamesTheRangeTheHintAndTheDelay) {
  const rasputin::v1::ErrorDetail detail = DetailWith("a", "b");
  EXPECT_EQ(detail.range().start_key(), "a");
  EXPECT_EQ(detail.hint().client_address(), "node3:8880");
  EXPECT_EQ(detail.retry_after().nanos(), 50'000'000);
}

// With the longest keys in the detail, clients would see only "received initial metadata size
// exceeds limit", and would stop retrying.
TEST_F(CallStatusTest, ARangeWithLongBoundsIsLeftOutAsAWhole) {
  const std::string key(8 << 10, 'k');
  for (const auto& [start, end] : {std::pair(std::string("a"), key), std::pair(key, key + "l")}) {
    const rasputin::v1::ErrorDetail detail = DetailWith(start, end);
    EXPECT_FALSE(detail.has_range()) << "without its keys it would be every key";
    EXPECT_EQ(detail.reason(), rasputin::v1::ERROR_REASON_NOT_LEADER);
    EXPECT_EQ(detail.hint().client_address(), "node3:8880");
    EXPECT_EQ(detail.retry_after().nanos(), 50'000'000);
    router_.Forget(2);
  }
}

TEST_F(CallStatusTest, BoundsOfTwoKibibytesTogetherAreKept) {
  EXPECT_TRUE(DetailWith("", std::string(2048, 'k')).has_range());
  EXPECT_FALSE(DetailWith("a", std::string(2048, 'l')).has_range());
}

TEST_F(CallStatusTest, TheKeysOfAConflictDisplaceTheRangeAndCanBeRemoved) {
  EXPECT_TRUE(DetailWith("a", std::string(2000, 'k')).has_range());
  RangeAnswer answer = RefusedAnswer(range::Outcome::kLocked, "");
  answer.range = consensus::RangeId(2);
  const std::string key(8 << 10, 'k');
  CallResult result = ToCallResult(answer, router_, ConflictIn(std::string(255, 'c'), key, key));
  EXPECT_LT(result.details.size() * 4 / 3 + result.message.size(), kTrailerBytesMax / 2);
  const auto parse = [&result] {
    google::rpc::Status status;
    rasputin::v1::ErrorDetail detail;
    EXPECT_TRUE(status.ParseFromString(result.details) && status.details(0).UnpackTo(&detail));
    return detail;
  };
  EXPECT_FALSE(parse().has_range());
  EXPECT_EQ(parse().conflict().end(), key.substr(0, 1024));
  ForgetConflictKey(&result.details);
  EXPECT_FALSE(parse().has_conflict());
  EXPECT_EQ(parse().reason(), rasputin::v1::ERROR_REASON_CONFLICT);
}

}  // namespace
}  // namespace rasputin::server
