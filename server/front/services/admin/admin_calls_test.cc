// Tests the admin services over FakeCluster: creating collections through crashes, splitting,
// describing and listing ranges, lease transfers, status, and the publishing of descriptors.

#include <string>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using std::chrono::milliseconds;

admin::v1::CreateCollectionRequest Create(const std::string& name) {
  admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(type::v1::COLLECTION_TYPE_KV);
  return request;
}

kv::v1::SetRequest SetIn(const std::string& collection, const std::string& key) {
  kv::v1::SetRequest request;
  request.set_collection(collection);
  request.set_key(key);
  request.set_value("v");
  return request;
}

admin::v1::SplitRangeRequest SplitAt(const std::string& key) {
  admin::v1::SplitRangeRequest request;
  request.set_split_key(key);
  return request;
}

TEST(CreateCollection, GivesTheCollectionARangeOfItsOwnThatEveryNodeServes) {
  FakeCluster cluster;
  cluster.SetLeader(2, 2);
  const FakeCall call = cluster.Call(3, Rpc::kCollectionCreateCollection, Create("orders"));
  ASSERT_TRUE(call.ok()) << call.result->message;
  const auto collection = call.Body<admin::v1::CreateCollectionResponse>().collection();
  EXPECT_TRUE(collection.ready());
  EXPECT_EQ(cluster.RangeOf(api::KeyPrefix(collection.id()))->collection_id(), collection.id());
  for (uint64_t store = 1; store <= 3; ++store) {
    EXPECT_TRUE(cluster.Call(store, Rpc::kKvSet, SetIn("orders", "k")).ok());
    EXPECT_TRUE(cluster.Call(store, Rpc::kKvSet, SetIn("", "k")).ok());
  }
}

TEST(UpdateCollection, ShortensNoRetentionUnlessTheDeletionIsAllowed) {
  FakeCluster cluster;
  admin::v1::CreateCollectionRequest log = Create("log");
  log.set_type(type::v1::COLLECTION_TYPE_LOG);
  log.mutable_options()->set_retention_ms(60'000);
  admin::v1::CreateCollectionRequest series = Create("series");
  series.set_type(type::v1::COLLECTION_TYPE_TIMESERIES);
  const auto shorten = [&](const admin::v1::CreateCollectionRequest& create, auto change) {
    admin::v1::UpdateCollectionRequest update;
    update.set_name(create.name());
    admin::v1::GetCollectionRequest get;
    get.set_name(create.name());
    *update.mutable_options() = cluster.Call(1, Rpc::kCollectionGetCollection, get)
                                    .Body<admin::v1::GetCollectionResponse>()
                                    .collection()
                                    .options();
    change(update.mutable_options());
    const auto unasked = cluster.Call(1, Rpc::kCollectionUpdateCollection, update).result->code;
    update.set_allow_deletion(true);
    EXPECT_TRUE(cluster.Call(1, Rpc::kCollectionUpdateCollection, update).ok());
    return unasked == absl::StatusCode::kFailedPrecondition;
  };
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, log).ok());
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, series).ok());
  EXPECT_TRUE(shorten(log, [](auto* options) { options->set_retention_ms(59'000); }));
  EXPECT_FALSE(shorten(log, [](auto* options) { options->set_retention_ms(90'000); }));
  EXPECT_FALSE(shorten(log, [](auto* options) { options->set_retention_ms(0); }));
  EXPECT_TRUE(shorten(log, [](auto* options) { options->set_retention_bytes(1 << 30); }));
  EXPECT_FALSE(shorten(series, [](auto* options) { options->mutable_levels(2)->set_keep_ms(0); }));
  EXPECT_TRUE(
      shorten(series, [](auto* options) { options->mutable_levels(0)->set_keep_ms(3'600'000); }));
}

TEST(CreateCollection, RepeatedAnywhereGivesTheSameCollection) {
  FakeCluster cluster;
  const FakeCall first = cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders"));
  const FakeCall again = cluster.Call(2, Rpc::kCollectionCreateCollection, Create("orders"));
  ASSERT_TRUE(again.ok()) << again.result->message;
  EXPECT_EQ(first.result->body, again.result->body);
  EXPECT_EQ(cluster.RangeCount(), 3u);
}

TEST(CreateCollection, OfSeveralAtOnceGivesEachItsRange) {
  FakeCluster cluster;
  FakeCall calls[6];
  for (uint64_t i = 0; i < 6; ++i) {
    cluster.Start(i % 3 + 1, Rpc::kCollectionCreateCollection,
                  Create("c" + std::to_string(i)).SerializeAsString(), &calls[i]);
  }
  for (auto& call : calls) cluster.RunUntilDone(call);
  for (uint64_t i = 0; i < 6; ++i) {
    ASSERT_TRUE(calls[i].ok()) << calls[i].result->message;
    const auto id = calls[i].Body<admin::v1::CreateCollectionResponse>().collection().id();
    EXPECT_EQ(cluster.RangeOf(api::KeyPrefix(id))->start_key(), api::KeyPrefix(id));
  }
}

// A node crashes after its n-th request of the creation was executed, before it learns the answer.
class CreationCrash : public ::testing::TestWithParam<int> {};

TEST_P(CreationCrash, IsFinishedByRepeatingTheCallAtAnotherNode) {
  FakeCluster cluster;
  // Node 3 leads nothing, so every step is a message.
  cluster.CrashDuring(3, Rpc::kCollectionCreateCollection, Create("orders").SerializeAsString(),
                      GetParam());

  const FakeCall call = cluster.Call(2, Rpc::kCollectionCreateCollection, Create("orders"));
  ASSERT_TRUE(call.ok()) << call.result->message;
  const auto collection = call.Body<admin::v1::CreateCollectionResponse>().collection();
  EXPECT_EQ(cluster.RangeOf(api::KeyPrefix(collection.id()))->collection_id(), collection.id());
  EXPECT_EQ(cluster.RangeCount(), 3u);
  for (uint64_t store = 1; store <= 3; ++store) {
    EXPECT_TRUE(cluster.Call(store, Rpc::kKvSet, SetIn("orders", "k")).ok());
  }
}

TEST_P(CreationCrash, IsFinishedByTheLeaderOfTheMetaRange) {
  FakeCluster cluster;
  cluster.TellObservers(1);
  cluster.CrashDuring(3, Rpc::kCollectionCreateCollection, Create("orders").SerializeAsString(),
                      GetParam());
  for (int i = 0; i < 25; ++i) cluster.Advance(std::chrono::seconds(1));
  EXPECT_TRUE(cluster.Call(2, Rpc::kKvSet, SetIn("orders", "k")).ok());
}

// The steps are: register, take ids, split, put ranges, mark ready.
INSTANTIATE_TEST_SUITE_P(AfterStep, CreationCrash, ::testing::Range(1, 6));

TEST(CreateCollection, RefusesBadNamesAndTypes) {
  FakeCluster cluster;
  for (const std::string& name : {std::string(), std::string("a b"), std::string(129, 'x')}) {
    EXPECT_EQ(cluster.Call(1, Rpc::kCollectionCreateCollection, Create(name)).result->code,
              absl::StatusCode::kInvalidArgument);
  }
  admin::v1::CreateCollectionRequest untyped;
  untyped.set_name("orders");
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionCreateCollection, untyped).result->code,
            absl::StatusCode::kInvalidArgument);
}

// A condition that this version does not know must not be passed over.
TEST(DropCollection, WithAFieldThatIsUnknownDropsNothing) {
  FakeCluster cluster;
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  admin::v1::DropCollectionRequest request;
  request.set_name("orders");
  request.GetReflection()->MutableUnknownFields(&request)->AddVarint(77, 1);
  const FakeCall refused = cluster.Call(1, Rpc::kCollectionDropCollection, request);
  EXPECT_EQ(refused.result->code, absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(refused.Detail().reason(), rasputin::v1::ERROR_REASON_INVALID_ARGUMENT);
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, SetIn("orders", "k")).ok());
}

TEST(CreateCollection, WithAnUnknownOptionCreatesNothing) {
  FakeCluster cluster;
  admin::v1::CreateCollectionRequest request = Create("orders");
  auto* options = request.mutable_options();
  options->GetReflection()->MutableUnknownFields(options)->AddVarint(77, 1);
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionCreateCollection, request).result->code,
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(cluster.Call(1, Rpc::kKvSet, SetIn("orders", "k")).result->code,
            absl::StatusCode::kNotFound);
}

TEST(ListCollections, NamesTheDefaultAndTheNewOnes) {
  FakeCluster cluster;
  cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders"));
  const FakeCall call =
      cluster.Call(3, Rpc::kCollectionListCollections, admin::v1::ListCollectionsRequest());
  const auto response = call.Body<admin::v1::ListCollectionsResponse>();
  ASSERT_EQ(response.collections_size(), 2);
  EXPECT_EQ(response.collections(0).name(), "default");
  EXPECT_EQ(response.collections(1).name(), "orders");
}

TEST(GetCollection, SaysNotFoundForAnUnknownName) {
  FakeCluster cluster;
  admin::v1::GetCollectionRequest request;
  request.set_name("nowhere");
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionGetCollection, request).result->code,
            absl::StatusCode::kNotFound);
}

TEST(SplitRange, MakesTheKeyBeginARangeAndTheDirectoryKnowIt) {
  FakeCluster cluster;
  cluster.SetLeader(2, 3);
  const FakeCall call = cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("m"));
  ASSERT_TRUE(call.ok()) << call.result->message;
  const auto response = call.Body<admin::v1::SplitRangeResponse>();
  EXPECT_EQ(response.left().end_key(), api::FullKey(2, "m"));
  EXPECT_EQ(response.right().start_key(), api::FullKey(2, "m"));
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "x")).range_id(), response.right().range_id());
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "a")).generation(), response.left().generation());
}

TEST(SplitRange, AtTheStartOfARangeSucceedsWithoutASplit) {
  FakeCluster cluster;
  const auto first = cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("m"));
  const auto again = cluster.Call(3, Rpc::kClusterSplitRange, SplitAt("m"));
  ASSERT_TRUE(again.ok()) << again.result->message;
  EXPECT_EQ(again.Body<admin::v1::SplitRangeResponse>().right().range_id(),
            first.Body<admin::v1::SplitRangeResponse>().right().range_id());
  EXPECT_EQ(cluster.RangeCount(), 3u);
}

TEST(ListRanges, BeginsWithTheRangeOfAnId) {
  FakeCluster cluster;
  const FakeCall split = cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("m"));
  ASSERT_TRUE(split.ok());
  admin::v1::ListRangesRequest request;
  request.set_from_range_id(split.Body<admin::v1::SplitRangeResponse>().right().range_id());
  const FakeCall call = cluster.Call(1, Rpc::kDirectoryListRanges, request);
  ASSERT_TRUE(call.ok());
  const auto response = call.Body<admin::v1::ListRangesResponse>();
  ASSERT_EQ(response.routes_size(), 1);
  EXPECT_EQ(response.routes(0).range().range_id(), request.from_range_id());
  request.set_from_range_id(987654);
  EXPECT_FALSE(cluster.Call(1, Rpc::kDirectoryListRanges, request).ok());
}

TEST(SplitRange, SixteenTimesGivesSixteenDistinctRangesFromOneBlockOfIds) {
  FakeCluster cluster;
  for (char c = 'b'; c <= 'p'; ++c) {
    ASSERT_TRUE(cluster.Call(2, Rpc::kClusterSplitRange, SplitAt(std::string(1, c))).ok());
  }
  admin::v1::ListRangesRequest request;
  request.set_collection("default");
  request.set_limit(5);
  std::string previous_end = api::KeyPrefix(2);
  int ranges = 0;
  do {
    const FakeCall call = cluster.Call(1, Rpc::kDirectoryListRanges, request);
    ASSERT_TRUE(call.ok());
    const auto response = call.Body<admin::v1::ListRangesResponse>();
    for (const auto& route : response.routes()) {
      EXPECT_EQ(route.range().start_key(), previous_end);
      previous_end = route.range().end_key();
      ++ranges;
    }
    request.set_from_key(response.resume_key());
  } while (!request.from_key().empty());
  EXPECT_EQ(ranges, 16);
  EXPECT_TRUE(previous_end.empty());
}

TEST(LookupRange, NamesTheRangeItsLeaderAndTheAddressesOfItsStores) {
  FakeCluster cluster;
  cluster.SetLeader(2, 3);
  cluster.TellObservers(2);
  cluster.front(1).OnLeader(RangeId(2), StoreId(3));
  admin::v1::LookupRangeRequest request;
  request.set_key("k");
  const auto response =
      cluster.Call(1, Rpc::kDirectoryLookupRange, request).Body<admin::v1::LookupRangeResponse>();
  EXPECT_EQ(response.route().range().range_id(), 2u);
  EXPECT_EQ(response.route().leader_store_id(), 3u);
  ASSERT_EQ(response.stores_size(), 3);
  EXPECT_EQ(response.stores(2).client_address(), "node3:8880");
}

TEST(ListRanges, NamesTheLeaderOfARangeThatNobodyUses) {
  FakeCluster cluster;
  const uint64_t unused = cluster.Call(2, Rpc::kClusterSplitRange, SplitAt("m"))
                              .Body<admin::v1::SplitRangeResponse>()
                              .right()
                              .range_id();
  cluster.SetLeader(unused, 3);
  cluster.RestartFront(1);
  const auto list = cluster.Call(1, Rpc::kDirectoryListRanges, admin::v1::ListRangesRequest())
                        .Body<admin::v1::ListRangesResponse>();
  ASSERT_EQ(list.routes_size(), 3);
  EXPECT_EQ(list.routes(2).range().range_id(), unused);
  EXPECT_EQ(list.routes(2).leader_store_id(), 3u);
}

TEST(ListRanges, AsksLeadersForNoMoreThanWhoTheyAre) {
  FakeCluster cluster;
  cluster.Call(1, Rpc::kDirectoryListRanges, admin::v1::ListRangesRequest());
  EXPECT_EQ(cluster.described, 0);
  EXPECT_EQ(cluster.described_briefly, 2);
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(2);
  cluster.Call(3, Rpc::kClusterDescribeRange, request);
  EXPECT_EQ(cluster.described, 1);
  EXPECT_EQ(cluster.described_briefly, 2);
}

TEST(ListRanges, NamesNoLeaderThatHasLostItsRange) {
  FakeCluster cluster;
  cluster.SetLeader(2, 3);
  cluster.front(1).OnLeader(RangeId(2), StoreId(3));
  cluster.SetLeader(2, 0);
  const auto list = cluster.Call(1, Rpc::kDirectoryListRanges, admin::v1::ListRangesRequest())
                        .Body<admin::v1::ListRangesResponse>();
  ASSERT_EQ(list.routes_size(), 2);
  EXPECT_EQ(list.routes(0).leader_store_id(), 1u);
  EXPECT_EQ(list.routes(1).leader_store_id(), 0u);
}

// gRPC clients refuse more than 4 MiB unless told otherwise.
TEST(ListRanges, OfLongKeysEndsAPageBeforeClientsRefuseIt) {
  constexpr uint64_t kSplits = 300;
  constexpr size_t kClientBytesMax = 4 << 20;
  FakeCluster cluster;
  for (uint64_t i = 0; i < kSplits; ++i) {
    const std::string key = std::string(8000, 'k') + std::to_string(1000 + i);
    cluster.SplitSilently(api::FullKey(2, key), 100 + i);
    cluster.TellObservers(100 + i);
  }
  cluster.TellObservers(2);
  cluster.Settle();
  admin::v1::ListRangesRequest request;
  request.set_limit(1000);
  uint64_t ranges = 0;
  std::string end;
  do {
    const FakeCall call = cluster.Call(1, Rpc::kDirectoryListRanges, request);
    ASSERT_TRUE(call.ok()) << call.result->message;
    EXPECT_LT(call.result->body.size(), kClientBytesMax);
    const auto response = call.Body<admin::v1::ListRangesResponse>();
    for (const auto& route : response.routes()) {
      EXPECT_TRUE(ranges == 0 || route.range().start_key() == end);
      ++ranges;
      end = route.range().end_key();
    }
    request.set_from_key(response.resume_key());
  } while (!request.from_key().empty());
  EXPECT_EQ(ranges, kSplits + 2);

  admin::v1::ListLoadsRequest loads;
  loads.set_limit(1000);
  const FakeCall call = cluster.Call(1, Rpc::kClusterListLoads, loads);
  EXPECT_LT(call.result->body.size(), kClientBytesMax);
  EXPECT_GT(call.Body<admin::v1::ListLoadsResponse>().ranges_size(), 100);
}

TEST(DescribeRange, IsAnsweredByTheLeaderWhoeverIsAsked) {
  FakeCluster cluster;
  cluster.SetLeader(2, 3);
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(2);
  for (uint64_t store = 1; store <= 3; ++store) {
    const auto response = cluster.Call(store, Rpc::kClusterDescribeRange, request)
                              .Body<admin::v1::DescribeRangeResponse>();
    EXPECT_EQ(response.store_id(), 3u);
    EXPECT_TRUE(response.serving());
  }
  request.set_range_id(12345);
  EXPECT_EQ(cluster.Call(1, Rpc::kClusterDescribeRange, request).result->code,
            absl::StatusCode::kNotFound);
}

TEST(DescribeRange, SaysWhatTheLeaderMeasured) {
  FakeCluster cluster;
  cluster.SetLeader(2, 3);
  range::RangeReview& review = cluster.reviews[2];
  review.load.set_reads_per_second(70);
  review.load.set_size_bytes(4096);
  review.thresholds.set_requests_per_second(2500);
  review.operations.emplace_back().set_operation("get");
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(2);
  const auto response =
      cluster.Call(1, Rpc::kClusterDescribeRange, request).Body<admin::v1::DescribeRangeResponse>();
  EXPECT_EQ(response.load().range_id(), 2u);
  EXPECT_EQ(response.load().reads_per_second(), 70);
  EXPECT_EQ(response.approximate_bytes(), 4096u);
  EXPECT_EQ(response.thresholds().requests_per_second(), 2500u);
  ASSERT_EQ(response.operations_size(), 1);
  EXPECT_EQ(response.operations(0).operation(), "get");
}

TEST(TransferLease, AnswersWhenTheTargetLeads) {
  FakeCluster cluster;
  admin::v1::TransferLeaseRequest request;
  request.set_range_id(2);
  for (const uint64_t target : {3, 2, 2, 1}) {
    request.set_target_store_id(target);
    const FakeCall call = cluster.Call(2, Rpc::kClusterTransferLease, request);
    ASSERT_TRUE(call.ok()) << call.result->message;
    EXPECT_EQ(cluster.Leader(2), target);
  }
  request.set_target_store_id(9);
  EXPECT_EQ(cluster.Call(2, Rpc::kClusterTransferLease, request).result->code,
            absl::StatusCode::kFailedPrecondition);
}

TEST(TransferLease, PausesBetweenItsRoundsAtANodeThatIsCutOff) {
  FakeCluster cluster;
  cluster.disconnected = {{2, 1}, {2, 3}};
  admin::v1::TransferLeaseRequest request;
  request.set_range_id(2);
  request.set_target_store_id(3);
  const FakeCall call = cluster.Call(2, Rpc::kClusterTransferLease, request);
  EXPECT_EQ(call.result->code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_LT(cluster.front(2).counters().forwarded, 1000u);
}

TEST(TransferLease, AsksALeaderThatRefusesAgainForAWhileAndThenSaysItsReason) {
  FakeCluster cluster;
  admin::v1::TransferLeaseRequest request;
  request.set_range_id(2);
  request.set_target_store_id(3);
  cluster.handovers_to_refuse = 4;
  EXPECT_TRUE(cluster.Call(2, Rpc::kClusterTransferLease, request).ok());
  EXPECT_EQ(cluster.Leader(2), 3u);
  cluster.handovers_to_refuse = 1000;
  request.set_target_store_id(1);
  const FakeCall refused = cluster.Call(2, Rpc::kClusterTransferLease, request);
  EXPECT_EQ(refused.result->code, absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(refused.result->message, "the target cannot be reached");
  EXPECT_EQ(cluster.Leader(2), 3u);
}

TEST(GetStatus, CountsStoresRangesAndLeadersAndMarksTheUnreachable) {
  FakeCluster cluster;
  cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("m"));
  cluster.SetLeader(2, 2);
  cluster.disconnected.insert({1, 3});
  const FakeCall call = cluster.Call(1, Rpc::kClusterGetStatus, admin::v1::GetStatusRequest());
  const auto status = call.Body<admin::v1::GetStatusResponse>();
  EXPECT_EQ(status.cluster_id(), 99u);
  EXPECT_EQ(status.store_id(), 1u);
  EXPECT_TRUE(status.meta_available());
  EXPECT_EQ(status.ranges(), 3u);
  EXPECT_EQ(status.collections(), 1u);
  ASSERT_EQ(status.stores_size(), 3);
  EXPECT_TRUE(status.stores(1).reachable());
  EXPECT_EQ(status.stores(1).leaders(), 1u);
  EXPECT_FALSE(status.stores(2).reachable());
}

TEST(GetStatus, AnswersWithoutAQuorum) {
  FakeCluster cluster;
  cluster.SetLeader(1, 0);
  cluster.disconnected = {{1, 2}, {1, 3}};
  const FakeCall call = cluster.Call(1, Rpc::kClusterGetStatus, admin::v1::GetStatusRequest());
  ASSERT_TRUE(call.ok());
  const auto status = call.Body<admin::v1::GetStatusResponse>();
  EXPECT_FALSE(status.meta_available());
  EXPECT_EQ(status.stores_size(), 3);
}

TEST(GetStatus, CallsTheMetaRangeAvailableOnlyIfAllOfItWasRead) {
  for (const int answered : {1, 2}) {
    FakeCluster cluster;
    int asked = 0;
    cluster.intercept = [&](StoreId, const range::Request& request) {
      std::optional<range::Response> refusal;
      if (request.operation == kv::Operation::kMetaRead && ++asked > answered) {
        refusal.emplace();
        refusal->outcome = Outcome::kNotLeader;
      }
      return refusal;
    };
    const FakeCall call = cluster.Call(1, Rpc::kClusterGetStatus, admin::v1::GetStatusRequest());
    ASSERT_TRUE(call.ok());
    EXPECT_FALSE(call.Body<admin::v1::GetStatusResponse>().meta_available());
    EXPECT_EQ(call.Body<admin::v1::GetStatusResponse>().stores_size(), 3);
  }
}

TEST(DescriptorPublisher, WritesWhatTheLeaderKnowsOnceTheMetaRangeIsBack) {
  FakeCluster cluster;
  cluster.SetLeader(1, 0);
  cluster.SplitSilently(api::FullKey(2, "m"), 50);
  cluster.TellObservers(2);
  cluster.TellObservers(50);
  for (int i = 0; i < 30; ++i) cluster.Advance(std::chrono::seconds(1));
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "x")).range_id(), 2u);
  cluster.SetLeader(1, 3);
  for (int i = 0; i < 30; ++i) cluster.Advance(milliseconds(500));
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "x")).range_id(), 50u);
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "a")).generation(), 2u);
}

TEST(DescriptorPublisher, IsDoneByANewLeaderForItsPredecessor) {
  FakeCluster cluster;
  cluster.SetLeader(2, 0);
  cluster.SplitSilently(api::FullKey(2, "m"), 50);
  cluster.TellObservers(50);
  cluster.Settle();
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "x")).range_id(), 2u);
  cluster.SetLeader(50, 2);
  cluster.front(2).OnLeader(RangeId(50), StoreId(2));
  cluster.Settle();
  EXPECT_EQ(cluster.InDirectory(api::FullKey(2, "x")).range_id(), 50u);
}

}  // namespace
}  // namespace rasputin::server
