// Tests that front ends hide what a principal may not see, and mask his client ids on every path.

#include "server/front/access/principal.h"

#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "api/route/full_key.h"
#include "api/route/router.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/access/testing/test_book.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using api::FullKey;
using std::chrono::seconds;

FrontOptions Following() {
  FrontOptions options;
  options.directory_period = seconds(1);
  return options;
}

// The user's keys lie in two of the four ranges of `default`.
class PrincipalTest : public ::testing::Test {
 protected:
  PrincipalTest() {
    for (const char* key : {"b-secret", "m", "x-secret"}) {
      admin::v1::SplitRangeRequest split;
      split.set_split_key(key);
      EXPECT_TRUE(cluster_.Call(1, Rpc::kClusterSplitRange, split).ok());
    }
    Create("secret");
    for (const char* key : {"c", "n", "o"}) {
      batch_.add_operations()->mutable_set()->set_key(key);
      set_.set_key(key);
      set_.mutable_request_id()->set_client_id(0xf0f0);
      set_.mutable_request_id()->set_sequence(batch_.operations_size());
      set_.mutable_request_id()->set_issued_at_ms(1000);
      *pipeline_.add_operations()->mutable_set() = set_;
    }
    *batch_.mutable_request_id() = set_.request_id();
  }

  void Create(const std::string& name) {
    admin::v1::CreateCollectionRequest request;
    request.set_name(name);
    request.set_type(type::v1::COLLECTION_TYPE_KV);
    EXPECT_TRUE(cluster_.Call(1, Rpc::kCollectionCreateCollection, request).ok());
    cluster_.Advance(seconds(6));
  }
  void Start(Rpc method, const std::string& request, FakeCall* call) {
    call->id = cluster_.front(3).Start(
        cluster_.now,
        {method, absl::Cord(request), cluster_.now.boot + seconds(5), call, &user_->caller()});
  }
  FakeCall Call(Rpc method, const google::protobuf::Message& request) {
    FakeCall call;
    Start(method, request.SerializeAsString(), &call);
    cluster_.RunUntilDone(call);
    return call;
  }
  static std::string AllBytes(const FakeCall& call) {
    const CallResult result = call.result.value_or(CallResult());
    std::string bytes = result.message + result.details + std::string(result.body);
    for (const std::string& page : call.encoded_pages) bytes += page;
    return bytes;
  }
  static api::Router RoutesOf(const FakeCall& call) {
    api::Router router;
    for (const std::string& bytes : call.encoded_pages) {
      admin::v1::FollowRangesResponse page;
      EXPECT_TRUE(page.ParseFromString(bytes));
      for (const auto& route : page.routes()) router.Learn(route.range());
    }
    return router;
  }

  const std::unique_ptr<Principal> user_ =
      PrincipalOf(BookOf({Allow(kWrite, "default", "c", "d"), Allow(kRead, "default", "k", "p"),
                          Allow(kRead, "own*")}));
  FakeCluster cluster_{3, Following()};
  kv::v1::SetRequest set_;
  kv::v1::BatchRequest batch_;
  kv::v1::PipelineRequest pipeline_;
};

TEST_F(PrincipalTest, OneLookupRoutesAllOwnKeysOfARange) {
  admin::v1::LookupRangeRequest request;
  request.set_key("k");
  const auto found =
      Call(Rpc::kDirectoryLookupRange, request).Body<admin::v1::LookupRangeResponse>();
  EXPECT_EQ(found.route().range().start_key(), FullKey(2, "c"));
  EXPECT_EQ(found.route().range().end_key(), FullKey(2, "m"));
}

TEST_F(PrincipalTest, TheListLeavesOtherCollectionsOut) {
  const auto list = Call(Rpc::kCollectionListCollections, admin::v1::ListCollectionsRequest())
                        .Body<admin::v1::ListCollectionsResponse>();
  ASSERT_EQ(list.collections_size(), 1);
  EXPECT_EQ(list.collections(0).name(), "default");
}

TEST_F(PrincipalTest, AFollowerGetsOwnRangesEvenIfTheirNamesComeLater) {
  Create("own1");
  cluster_.RestartFront(3);  // It reads all ranges first, and then the collections.
  FakeCall call;
  Start(Rpc::kDirectoryFollowRanges, "", &call);
  cluster_.Advance(seconds(3));
  EXPECT_EQ(RoutesOf(call).RangeCount(), 3u);
  Create("own2");
  EXPECT_EQ(RoutesOf(call).RangeCount(), 4u);
  EXPECT_FALSE(absl::StrContains(AllBytes(call), "secret"));
}

TEST_F(PrincipalTest, ManyFollowersAreServedWithPauses) {
  std::vector<FakeCall> calls(2000);
  for (FakeCall& call : calls) Start(Rpc::kDirectoryFollowRanges, "", &call);
  cluster_.Settle();
  EXPECT_TRUE(calls.back().encoded_pages.empty());
  for (int pause = 0; pause < 10; ++pause) cluster_.Advance(std::chrono::milliseconds(10));
  EXPECT_EQ(RoutesOf(calls.back()).RangeCount(), 2u);
}

TEST_F(PrincipalTest, ErrorsOfCallsAndOfOperationsHaveCutBounds) {
  for (const char* key : {"c", "n"})
    cluster_.SetLeader(cluster_.RangeOf(FullKey(2, key))->range_id(), 0);
  EXPECT_TRUE(absl::StrContains(AllBytes(cluster_.Call(3, Rpc::kKvSet, set_)), "secret"));
  kv::v1::ScanRequest scan;
  scan.set_start("n");
  for (const FakeCall& call : {Call(Rpc::kKvSet, set_), Call(Rpc::kKvBatch, batch_),
                               Call(Rpc::kKvPipeline, pipeline_), Call(Rpc::kKvScan, scan)}) {
    EXPECT_TRUE(absl::StrContains(AllBytes(call), FullKey(2, "p")));
    EXPECT_FALSE(absl::StrContains(AllBytes(call), "secret"));
  }
}

TEST_F(PrincipalTest, AScanNamesNoKeyBeyondItsEnd) {
  set_.set_key("p-secret");
  ASSERT_TRUE(cluster_.Call(1, Rpc::kKvSet, set_).ok());
  kv::v1::ScanRequest scan;
  scan.set_start("k");
  scan.set_end("p");
  const FakeCall call = Call(Rpc::kKvScan, scan);
  EXPECT_TRUE(call.ok());
  EXPECT_FALSE(absl::StrContains(AllBytes(call), "secret"));
}

TEST_F(PrincipalTest, RangesGetOnlyMaskedClientIdsAndNeverZero) {
  std::multiset<uint64_t> ids;
  cluster_.intercept = [&ids](StoreId, const range::Request& request) {
    if (request.id.has_value()) ids.insert(request.id->client_id);
    return std::optional<range::Response>();
  };
  const auto expect = [&](Rpc method, const google::protobuf::Message& request, uint64_t id) {
    ids.clear();
    EXPECT_TRUE(Call(method, request).ok());
    EXPECT_FALSE(ids.empty());
    EXPECT_EQ(ids.count(id), ids.size()) << static_cast<int>(method);
  };
  cluster_.SplitSilently(FullKey(2, "o"), 900);  // Combined sets are then grouped a second time.
  expect(Rpc::kKvPipeline, pipeline_, 0x0ff0);
  expect(Rpc::kKvBatch, batch_, 0x0ff0);
  expect(Rpc::kKvSet, set_, 0x0ff0);
  set_.set_value(std::string(20'000, 'v'));  // This one is too large to be combined.
  expect(Rpc::kKvSet, set_, 0x0ff0);
  set_.mutable_request_id()->set_client_id(0xff00);
  expect(Rpc::kKvSet, set_, 0xff00);
}

}  // namespace
}  // namespace rasputin::server
