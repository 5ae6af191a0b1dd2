// Tests batches whose answer is large or whose outcome is unknown, over FakeCluster.
// kv_calls_test.cc covers how batches are divided.

#include <string>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using range::Outcome;

constexpr size_t kValueBytes = 3 << 20;
constexpr uint64_t kAnswerBytesMax = 16 << 20;
// docs/reference/grpc.md tells clients to accept this much.
constexpr uint64_t kClientBytesMax = 20 << 20;

// Three ranges with different leaders hold the keys a to i, with values of 3 MiB.
class LargeValues : public ::testing::Test {
 protected:
  LargeValues() {
    cluster_.SplitSilently(api::FullKey(2, "d"), 50);
    cluster_.SplitSilently(api::FullKey(2, "g"), 51);
    cluster_.SetLeader(50, 2);
    cluster_.SetLeader(51, 3);
    for (const uint64_t range : {2, 50, 51}) cluster_.TellObservers(range);
    cluster_.Settle();
    for (char c = 'a'; c <= 'i'; ++c) {
      kv::v1::SetRequest request;
      request.set_key(std::string(1, c));
      request.set_value(std::string(kValueBytes, c));
      EXPECT_TRUE(cluster_.Call(1, Rpc::kKvSet, request).ok());
    }
  }

  kv::v1::BatchResponse Batch(const kv::v1::BatchRequest& request) {
    const FakeCall call = cluster_.Call(1, Rpc::kKvBatch, request);
    EXPECT_TRUE(call.ok()) << call.result->message;
    EXPECT_LT(call.result->body.size(), kClientBytesMax);
    auto response = call.Body<kv::v1::BatchResponse>();
    EXPECT_EQ(response.results_size(), request.operations_size());
    return response;
  }

  bool Exists(char key) {
    kv::v1::GetRequest request;
    request.set_key(std::string(1, key));
    return cluster_.Call(1, Rpc::kKvGet, request).Body<kv::v1::GetResponse>().found();
  }

  FakeCluster cluster_;
};

TEST_F(LargeValues, OfDeletesOverSeveralRangesStayWithinOneBoundAndSayWhatTheyLeaveOut) {
  kv::v1::BatchRequest request;
  for (char c = 'a'; c <= 'i'; ++c) {
    request.add_operations()->mutable_delete_()->set_key(std::string(1, c));
  }
  const kv::v1::BatchResponse response = Batch(request);
  uint64_t with_value = 0;
  for (int i = 0; i < 9; ++i) {
    const kv::v1::DeleteResponse& deleted = response.results(i).delete_();
    EXPECT_TRUE(deleted.found()) << i;
    EXPECT_GT(deleted.previous_version(), 0u);
    EXPECT_GT(deleted.version(), deleted.previous_version());
    EXPECT_EQ(deleted.value_omitted(), deleted.previous_value().empty());
    EXPECT_FALSE(Exists(static_cast<char>('a' + i)));
    with_value += deleted.value_omitted() ? 0 : 1;
  }
  EXPECT_EQ(with_value, kAnswerBytesMax / kValueBytes) << "no more is left out than must be";
}

TEST_F(LargeValues, OfComparisonsThatFailSayTheSame) {
  kv::v1::BatchRequest request;
  for (char c = 'a'; c <= 'i'; ++c) {
    auto* cas = request.add_operations()->mutable_cas();
    cas->set_key(std::string(1, c));
    cas->set_expected_absent(true);
  }
  const kv::v1::BatchResponse response = Batch(request);
  uint64_t with_value = 0;
  for (const auto& result : response.results()) {
    EXPECT_FALSE(result.cas().success());
    EXPECT_TRUE(result.cas().found());
    EXPECT_GT(result.cas().version(), 0u);
    EXPECT_EQ(result.cas().value_omitted(), result.cas().value().empty());
    with_value += result.cas().value_omitted() ? 0 : 1;
  }
  EXPECT_EQ(with_value, kAnswerBytesMax / kValueBytes);
}

TEST_F(LargeValues, OfReadsAreToBeReadAlone) {
  kv::v1::BatchRequest request;
  for (char c = 'a'; c <= 'i'; ++c) {
    request.add_operations()->mutable_get()->set_key(std::string(1, c));
  }
  request.add_operations()->mutable_get()->set_key("nothing there");
  const kv::v1::BatchResponse response = Batch(request);
  uint64_t with_value = 0;
  for (int i = 0; i < 9; ++i) {
    const kv::v1::BatchResult& result = response.results(i);
    if (result.has_get()) {
      EXPECT_EQ(result.get().value().size(), kValueBytes);
      ++with_value;
      continue;
    }
    EXPECT_EQ(result.error().code(), static_cast<int>(absl::StatusCode::kResourceExhausted));
    EXPECT_NE(result.error().message().find("get this key by itself"), std::string::npos);
  }
  EXPECT_EQ(with_value, kAnswerBytesMax / kValueBytes);
  EXPECT_TRUE(response.results(9).has_get()) << "what has no value needs no room";
}

// A request with an expired id is sent alone, then in a batch for one range, then for several.
TEST_F(LargeValues, AnOutcomeThatIsForgottenHasTheCodeOfTheSingleCall) {
  const auto id = [](uint64_t sequence, type::v1::RequestId* request_id) {
    request_id->set_client_id(9);
    request_id->set_sequence(sequence);
    request_id->set_issued_at_ms(1);
  };
  for (const char* key : {"a", "d"}) {  // Sequence 1,025 evicts sequence 1.
    kv::v1::SetRequest newer;
    newer.set_key(key);
    id(1025, newer.mutable_request_id());
    ASSERT_TRUE(cluster_.Call(1, Rpc::kKvSet, newer).ok());
  }
  kv::v1::SetRequest single;
  single.set_key("a");
  id(1, single.mutable_request_id());
  const FakeCall alone = cluster_.Call(1, Rpc::kKvSet, single);
  EXPECT_EQ(alone.result->code, absl::StatusCode::kUnknown);
  EXPECT_EQ(alone.Detail().reason(), rasputin::v1::ERROR_REASON_SESSION_EXPIRED);

  kv::v1::BatchRequest batch;
  id(1, batch.mutable_request_id());
  batch.add_operations()->mutable_set()->set_key("a");
  for (const char* more : {"b", "i"}) {
    batch.add_operations()->mutable_set()->set_key(more);
    const kv::v1::OperationError error = Batch(batch).results(0).error();
    EXPECT_EQ(error.code(), static_cast<int>(alone.result->code)) << more;
    EXPECT_EQ(error.detail().reason(), alone.Detail().reason()) << more;
  }
}

}  // namespace
}  // namespace rasputin::server
