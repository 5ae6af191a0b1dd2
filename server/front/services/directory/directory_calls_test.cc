// Tests the directory over FakeCluster: following it, many lookups at once, finding a meta range
// that has moved, and updating and dropping collections.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/directory/directory_copy.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

admin::v1::CreateCollectionRequest Create(const std::string& name) {
  admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(type::v1::COLLECTION_TYPE_KV);
  return request;
}

admin::v1::DropCollectionRequest Drop(const std::string& name) {
  admin::v1::DropCollectionRequest request;
  request.set_name(name);
  return request;
}

admin::v1::SplitRangeRequest SplitAt(const std::string& collection, const std::string& key) {
  admin::v1::SplitRangeRequest request;
  request.set_collection(collection);
  request.set_split_key(key);
  return request;
}

admin::v1::LookupRangeRequest Lookup(const std::string& collection, const std::string& key) {
  admin::v1::LookupRangeRequest request;
  request.set_collection(collection);
  request.set_key(key);
  return request;
}

kv::v1::SetRequest SetIn(const std::string& collection, const std::string& key) {
  kv::v1::SetRequest request;
  request.set_collection(collection);
  request.set_key(key);
  request.set_value("v");
  return request;
}

kv::v1::GetRequest GetIn(const std::string& collection, const std::string& key) {
  kv::v1::GetRequest request;
  request.set_collection(collection);
  request.set_key(key);
  return request;
}

FrontOptions Following() {
  FrontOptions options;
  options.directory_period = seconds(1);
  return options;
}

// Collects what a client of FollowRanges has received.
struct Follower {
  FakeCall call;
  std::map<uint64_t, type::v1::RangeDescriptor> ranges;
  uint64_t stores = 0;  // Counts the received rows of stores.
  size_t pages_read = 0;
  int completions = 0;

  void Start(FakeCluster* cluster, uint64_t store) {
    cluster->Start(store, Rpc::kDirectoryFollowRanges, "", &call);
    cluster->Settle();
  }
  void ReadPages() {
    for (; pages_read < call.encoded_pages.size(); ++pages_read) {
      admin::v1::FollowRangesResponse page;
      ASSERT_TRUE(page.ParseFromString(call.encoded_pages[pages_read]));
      for (const uint64_t id : page.gone_range_ids()) ranges.erase(id);
      for (const auto& route : page.routes()) ranges[route.range().range_id()] = route.range();
      stores += static_cast<uint64_t>(page.stores_size());
      completions += page.complete() ? 1 : 0;
    }
  }
};

TEST(FollowRanges, SendsEverythingThenEachChange) {
  FakeCluster cluster(3, Following());
  ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("", "m")).ok());
  cluster.Advance(seconds(2));
  Follower follower;
  follower.Start(&cluster, 3);
  follower.ReadPages();
  EXPECT_EQ(follower.completions, 1);
  EXPECT_EQ(follower.ranges.size(), 3u);

  ASSERT_TRUE(cluster.Call(2, Rpc::kClusterSplitRange, SplitAt("", "t")).ok());
  cluster.Advance(seconds(2));
  follower.ReadPages();
  EXPECT_EQ(follower.ranges.size(), 4u);
  EXPECT_EQ(follower.completions, 1);
  EXPECT_FALSE(follower.call.result.has_value());
  const size_t pages = follower.pages_read;
  cluster.Advance(seconds(10));
  EXPECT_EQ(follower.call.encoded_pages.size(), pages) << "nothing changed";

  cluster.front(3).Cancel(follower.call.id);
  ASSERT_TRUE(cluster.Call(2, Rpc::kClusterSplitRange, SplitAt("", "w")).ok());
  cluster.Advance(seconds(2));
  EXPECT_EQ(follower.call.encoded_pages.size(), pages) << "it has gone";
}

TEST(FollowRanges, ASlowFollowerGetsAFreshCopyAndNothingIsQueuedForIt) {
  FakeCluster cluster(3, Following());
  cluster.Advance(seconds(2));
  Follower follower;
  follower.call.takes_pages = false;
  follower.Start(&cluster, 3);
  ASSERT_EQ(follower.call.encoded_pages.size(), 1u);
  for (size_t i = 0; i < DirectoryCopy::kDeltasMax + 2; ++i) {
    const std::string key = "k" + std::to_string(1000 + i);
    ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("", key)).ok());
    cluster.Advance(milliseconds(1200));
  }
  EXPECT_EQ(follower.call.encoded_pages.size(), 1u) << "it has not asked for more";
  follower.call.takes_pages = true;
  cluster.front(3).Resume(follower.call.id);
  cluster.Settle();
  follower.ReadPages();
  EXPECT_EQ(follower.ranges.size(), cluster.RangeCount());
  EXPECT_LE(follower.call.encoded_pages.size(), 3u) << "changes one by one instead of a copy";
  EXPECT_EQ(follower.completions, 2);
}

TEST(FollowRanges, CountsNodesAtTheMetaRangeNotFollowers) {
  FakeCluster cluster(3, Following());
  cluster.Advance(seconds(5));
  std::vector<Follower> followers(500);
  for (size_t i = 0; i < followers.size(); ++i) followers[i].Start(&cluster, i % 3 + 1);
  const uint64_t before = cluster.requests_executed(kv::Operation::kMetaRead);
  ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("", "m")).ok());
  for (int second = 0; second < 10; ++second) cluster.Advance(milliseconds(1200));
  EXPECT_LE(cluster.requests_executed(kv::Operation::kMetaRead) - before, 3u * 11);
  for (Follower& follower : followers) {
    follower.ReadPages();
    EXPECT_EQ(follower.ranges.size(), 3u);
  }
}

// Both lists are longer than a page.
TEST(FollowRanges, SendsAllRangesAndAllStores) {
  constexpr uint64_t kMore = 1200;
  FakeCluster cluster(3, Following());
  storage::v1::MetaCommand put;
  type::v1::RangeDescriptor range = cluster.InDirectory(api::FullKey(2, "k"));
  range.set_generation(range.generation() + 1);
  for (uint64_t i = 0; i <= kMore; ++i) {
    range.set_end_key(i == kMore ? "" : api::FullKey(2, "k" + std::to_string(1000 + i)));
    *put.mutable_put_ranges()->add_ranges() = range;
    range.set_range_id(1000 + i);
    range.set_start_key(range.end_key());
  }
  cluster.ApplyToMeta(put);
  for (uint64_t i = 0; i < kMore; ++i) {
    storage::v1::MetaCommand store;
    store.mutable_put_store()->mutable_store()->set_peer_address("p" + std::to_string(i));
    store.mutable_put_store()->set_known_version(range::kNewestClusterVersion);
    cluster.ApplyToMeta(store);
  }
  cluster.Advance(seconds(5));
  Follower follower;
  follower.Start(&cluster, 3);
  follower.ReadPages();
  EXPECT_EQ(follower.ranges.size(), kMore + 2);
  EXPECT_EQ(follower.stores, kMore + 3);
  const FakeCall status = cluster.Call(2, Rpc::kClusterGetStatus, admin::v1::GetStatusRequest());
  EXPECT_EQ(status.Body<admin::v1::GetStatusResponse>().ranges(), kMore + 2);
}

TEST(DirectoryFollower, ReadsLessAndLessWhileNothingChanges) {
  FakeCluster cluster(3, Following());
  for (int second = 0; second < 30; ++second) cluster.Advance(seconds(1));
  const uint64_t before = cluster.requests_executed(kv::Operation::kMetaRead);
  for (int second = 0; second < 40; ++second) cluster.Advance(seconds(1));
  const uint64_t reads = cluster.requests_executed(kv::Operation::kMetaRead) - before;
  EXPECT_GE(reads, 3u * 7) << "each node, every four seconds";
  EXPECT_LE(reads, 3u * 11);
}

TEST(DirectoryFollower, ANodeRoutesByWhatItReadWithoutAsking) {
  FakeCluster cluster(3, Following());
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("orders", "m")).ok());
  cluster.RestartFront(3);
  cluster.Advance(seconds(2));
  const uint64_t before = cluster.requests_executed(kv::Operation::kMetaRead);
  EXPECT_TRUE(cluster.Call(3, Rpc::kDirectoryLookupRange, Lookup("orders", "z")).ok());
  EXPECT_TRUE(cluster.Call(3, Rpc::kKvSet, SetIn("orders", "z")).ok());
  EXPECT_EQ(cluster.requests_executed(kv::Operation::kMetaRead), before);
  EXPECT_EQ(cluster.front(3).counters().stale_routes, 0u);
}

// At first the nodes know only their manifests.
TEST(DirectoryHotSpot, TenThousandClientsAtOnceCostTheMetaRangeAHandfulOfReads) {
  FakeCluster cluster;
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  for (const char* key : {"d", "h", "m", "t"}) {
    ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("orders", key)).ok());
  }
  for (uint64_t store = 1; store <= 3; ++store) cluster.RestartFront(store);
  const uint64_t before = cluster.requests_executed(kv::Operation::kMetaRead);
  std::vector<FakeCall> calls(10'000);
  for (size_t i = 0; i < calls.size(); ++i) {
    const std::string key(1, static_cast<char>('a' + i % 26));
    const uint64_t store = i % 3 + 1;
    if (i % 2 == 0) {
      cluster.Start(store, Rpc::kDirectoryLookupRange, Lookup("orders", key).SerializeAsString(),
                    &calls[i]);
    } else {
      cluster.Start(store, Rpc::kKvGet, GetIn("orders", key).SerializeAsString(), &calls[i]);
    }
  }
  for (FakeCall& call : calls) {
    cluster.RunUntilDone(call);
    ASSERT_TRUE(call.ok()) << call.result->message;
  }
  // Each node reads the collection and its ranges, and may first follow a wrong route.
  EXPECT_LE(cluster.requests_executed(kv::Operation::kMetaRead) - before, 3u * 4);
}

// The shared read that the first caller started times out before the later callers' deadlines.
TEST(DirectoryHotSpot, WhoSharesAReadFailsAtItsOwnDeadlineAlone) {
  using storage::v1::MetaQuery;
  for (const auto unanswered : {MetaQuery::kCollectionName, MetaQuery::kRangesFrom}) {
    FakeCluster cluster;
    ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
    cluster.RestartFront(3);
    cluster.TellObservers(2);  // Node 3 learns that range 2 ends before the collection.
    cluster.intercept = [unanswered](StoreId, const range::Request& request) {
      std::optional<range::Response> answer;
      MetaQuery query;
      if (request.operation == kv::Operation::kMetaRead &&
          query.ParseFromString(std::string(request.body)) && query.query_case() == unanswered) {
        answer.emplace().outcome = range::Outcome::kNotLeader;
      }
      return answer;
    };
    const std::string lookup = Lookup("orders", "k").SerializeAsString();
    const auto run_for = [&cluster](int tenths) {
      for (int i = 0; i < tenths; ++i) cluster.Advance(milliseconds(100));
    };
    FakeCall early;
    cluster.Start(3, Rpc::kDirectoryLookupRange, lookup, &early, seconds(10));
    run_for(90);
    FakeCall late;
    cluster.Start(3, Rpc::kDirectoryLookupRange, lookup, &late, seconds(20));
    FakeCall between;
    cluster.Start(3, Rpc::kDirectoryLookupRange, lookup, &between, seconds(5));
    run_for(20);
    ASSERT_TRUE(early.result.has_value());
    EXPECT_FALSE(early.ok());
    EXPECT_FALSE(between.result.has_value());
    EXPECT_FALSE(late.result.has_value());
    run_for(35);
    EXPECT_TRUE(between.result.has_value()) << "its deadline was half a second ago";
    EXPECT_FALSE(late.result.has_value());
    EXPECT_LE(cluster.front(3).counters().directory_reads, 4u);
    cluster.intercept = nullptr;
    cluster.RunUntilDone(late);
    EXPECT_TRUE(late.ok()) << late.result->message;
  }
}

TEST(MetaRange, IsFoundAgainThroughAnyNodeThatKnowsWhereItWent) {
  FakeCluster cluster(6, {}, 3);
  for (const uint64_t store : {1, 2}) {
    admin::v1::ChangeReplicasRequest request;
    request.set_range_id(1);
    request.set_add_store_id(store + 3);
    request.set_remove_store_id(store);
    const FakeCall moved = cluster.Call(4, Rpc::kClusterChangeReplicas, request);
    ASSERT_TRUE(moved.ok()) << moved.result->message;
  }
  // Node 6 knows only the original members of the meta range, and can reach none of them.
  cluster.RestartFront(6);
  for (const uint64_t gone : {1, 2, 3}) {
    cluster.disconnected.insert({6, gone});
    cluster.disconnected.insert({gone, 6});
  }
  const FakeCall call =
      cluster.Call(6, Rpc::kCollectionListCollections, admin::v1::ListCollectionsRequest());
  EXPECT_TRUE(call.ok()) << call.result->message;
}

TEST(MetaRange, IsFoundAgainThoughTheStoreThatLedItLivesOnWithoutIt) {
  FakeCluster cluster(4, {}, 3);
  ASSERT_TRUE(
      cluster.Call(4, Rpc::kCollectionListCollections, admin::v1::ListCollectionsRequest()).ok());
  const uint64_t left = cluster.Leader(1);
  cluster.SetLeader(1, left % 3 + 1);
  // The former leader knows no newer descriptor than the caller.
  cluster.intercept = [left](StoreId store, const range::Request& request) {
    std::optional<range::Response> answer;
    if (store == StoreId(left) && request.range == RangeId(1)) {
      answer.emplace().outcome = range::Outcome::kRangeMismatch;
    }
    return answer;
  };
  const FakeCall call =
      cluster.Call(4, Rpc::kCollectionListCollections, admin::v1::ListCollectionsRequest());
  EXPECT_TRUE(call.ok()) << call.result->message;
}

admin::v1::UpdateCollectionRequest Update(const std::string& name, uint32_t replicas,
                                          uint64_t split_bytes) {
  admin::v1::UpdateCollectionRequest request;
  request.set_name(name);
  request.mutable_options()->set_replication_factor(replicas);
  request.mutable_options()->mutable_split()->set_size_bytes(split_bytes);
  return request;
}

TEST(UpdateCollection, ChangesTheOptionsThatEveryNodeReads) {
  FakeCluster cluster;
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  const FakeCall call =
      cluster.Call(2, Rpc::kCollectionUpdateCollection, Update("orders", 5, 1 << 20));
  ASSERT_TRUE(call.ok()) << call.result->message;
  admin::v1::GetCollectionRequest get;
  get.set_name("orders");
  for (uint64_t store = 1; store <= 3; ++store) {
    const auto collection = cluster.Call(store, Rpc::kCollectionGetCollection, get)
                                .Body<admin::v1::GetCollectionResponse>()
                                .collection();
    EXPECT_EQ(collection.options().replication_factor(), 5u);
    EXPECT_EQ(collection.options().split().size_bytes(), 1u << 20);
    EXPECT_TRUE(collection.ready());
  }
}

TEST(UpdateCollection, NamesTheLimitThatIsExceeded) {
  FakeCluster cluster;
  const FakeCall even = cluster.Call(1, Rpc::kCollectionUpdateCollection, Update("default", 4, 0));
  EXPECT_EQ(even.result->code, absl::StatusCode::kInvalidArgument);
  EXPECT_NE(even.result->message.find("replication_factor is 4; it must be 1, 3, 5 or 7"),
            std::string::npos)
      << even.result->message;
  const FakeCall small =
      cluster.Call(1, Rpc::kCollectionUpdateCollection, Update("default", 3, 10));
  EXPECT_NE(small.result->message.find("split.size_bytes is 10; it must be at least 4096"),
            std::string::npos)
      << small.result->message;
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionUpdateCollection, Update("nowhere", 3, 0)).result->code,
            absl::StatusCode::kNotFound);
}

admin::v1::UpdateCollectionRequest ReadForUpdate(FakeCluster* cluster) {
  admin::v1::GetCollectionRequest get;
  get.set_name("orders");
  const auto found =
      cluster->Call(1, Rpc::kCollectionGetCollection, get).Body<admin::v1::GetCollectionResponse>();
  admin::v1::UpdateCollectionRequest request;
  request.set_name("orders");
  *request.mutable_options() = found.collection().options();
  request.set_basis(found.basis());
  return request;
}

TEST(UpdateCollection, KeepsWhatOthersHaveChangedSinceItsBasis) {
  FakeCluster cluster;
  auto create = Create("orders");
  create.mutable_options()->mutable_split()->set_cpu_millicores(500);
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, create).ok());
  std::vector updates(4, ReadForUpdate(&cluster));
  updates[0].mutable_options()->set_quota_bytes(1 << 30);
  updates[1].mutable_options()->mutable_split()->set_size_bytes(1 << 20);
  updates[2].mutable_options()->clear_split();
  (*updates[3].mutable_options()->mutable_placement()->mutable_leader_labels())["zone"] = "a";
  // All calls read the collection before the first command is applied.
  std::vector<FakeCall> calls(updates.size());
  for (size_t i = 0; i < calls.size(); ++i)
    cluster.Start(2, Rpc::kCollectionUpdateCollection, updates[i].SerializeAsString(), &calls[i]);
  for (const FakeCall& call : calls) {
    cluster.RunUntilDone(call);
    EXPECT_TRUE(call.ok()) << call.result->message;
  }
  EXPECT_TRUE(cluster.Call(3, Rpc::kCollectionUpdateCollection, updates[3]).ok());
  const auto stored = ReadForUpdate(&cluster).options();
  EXPECT_EQ(stored.quota_bytes(), 1u << 30);
  EXPECT_EQ(stored.split().size_bytes(), 1u << 20);
  EXPECT_EQ(stored.split().cpu_millicores(), 0u);
  EXPECT_EQ(stored.placement().leader_labels().size(), 1u);
}

TEST(UpdateCollection, ALateAttemptChangesNeitherALaterUpdateNorALaterCollection) {
  FakeCluster cluster;
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  const auto code_of = [&](const admin::v1::UpdateCollectionRequest& request) {
    return cluster.Call(2, Rpc::kCollectionUpdateCollection, request).result->code;
  };
  auto late = ReadForUpdate(&cluster);
  late.mutable_options()->set_quota_bytes(1000);
  ASSERT_EQ(code_of(late), absl::StatusCode::kOk);
  auto next = ReadForUpdate(&cluster);
  next.mutable_options()->set_quota_bytes(2000);
  ASSERT_EQ(code_of(next), absl::StatusCode::kOk);
  EXPECT_EQ(code_of(late), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(ReadForUpdate(&cluster).options().quota_bytes(), 2000u);

  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionDropCollection, Drop("orders")).ok());
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  EXPECT_EQ(code_of(late), absl::StatusCode::kFailedPrecondition);
  late.set_basis("?");
  EXPECT_EQ(code_of(late), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(ReadForUpdate(&cluster).options().quota_bytes(), 0u);
}

TEST(DropCollection, EmptiesAllItsRangesAndNoNodeServesThemAnyMore) {
  FakeCluster cluster;
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("other")).ok());
  ASSERT_TRUE(cluster.Call(2, Rpc::kClusterSplitRange, SplitAt("orders", "m")).ok());
  for (const char* key : {"a", "z"}) {
    for (uint64_t store = 1; store <= 3; ++store) {
      ASSERT_TRUE(cluster.Call(store, Rpc::kKvSet, SetIn("orders", key)).ok());
      ASSERT_TRUE(cluster.Call(store, Rpc::kKvSet, SetIn("other", key)).ok());
    }
  }
  const FakeCall call = cluster.Call(3, Rpc::kCollectionDropCollection, Drop("orders"));
  ASSERT_TRUE(call.ok()) << call.result->message;
  EXPECT_EQ(call.Body<admin::v1::DropCollectionResponse>().ranges_emptied(), 2u);
  for (uint64_t store = 1; store <= 3; ++store) {
    // Nodes 1 and 2 have the collection in their caches.
    EXPECT_EQ(cluster.Call(store, Rpc::kKvGet, GetIn("orders", "a")).result->code,
              absl::StatusCode::kNotFound);
    EXPECT_EQ(cluster.Call(store, Rpc::kKvSet, SetIn("orders", "z")).result->code,
              absl::StatusCode::kNotFound);
    EXPECT_TRUE(
        cluster.Call(store, Rpc::kKvGet, GetIn("other", "a")).Body<kv::v1::GetResponse>().found());
  }
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionDropCollection, Drop("orders")).result->code,
            absl::StatusCode::kNotFound);
}

TEST(DropCollection, FreesTheNameAndNeverTheId) {
  FakeCluster cluster;
  const auto first = cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders"))
                         .Body<admin::v1::CreateCollectionResponse>()
                         .collection();
  ASSERT_TRUE(cluster.Call(2, Rpc::kKvSet, SetIn("orders", "a")).ok());
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionDropCollection, Drop("orders")).ok());
  const FakeCall again = cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders"));
  ASSERT_TRUE(again.ok()) << again.result->message;
  const auto second = again.Body<admin::v1::CreateCollectionResponse>().collection();
  EXPECT_GT(second.id(), first.id());
  // Node 2 uses the old id until a range refuses it.
  EXPECT_EQ(cluster.Call(2, Rpc::kKvGet, GetIn("orders", "a")).result->code,
            absl::StatusCode::kNotFound);
  const FakeCall get = cluster.Call(2, Rpc::kKvGet, GetIn("orders", "a"));
  ASSERT_TRUE(get.ok()) << get.result->message;
  EXPECT_FALSE(get.Body<kv::v1::GetResponse>().found());
}

TEST(DropCollection, LeavesTheClustersOwnAlone) {
  FakeCluster cluster;
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionDropCollection, Drop("default")).result->code,
            absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionDropCollection, Drop("")).result->code,
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(cluster.Call(1, Rpc::kCollectionDropCollection, Drop("nowhere")).result->code,
            absl::StatusCode::kNotFound);
  EXPECT_TRUE(cluster.Call(1, Rpc::kKvSet, SetIn("", "k")).ok());
}

TEST(DropCollection, FollowsSplitsThatItsRoutesDoNotKnow) {
  FakeCluster cluster;
  const auto collection = cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders"))
                              .Body<admin::v1::CreateCollectionResponse>()
                              .collection();
  cluster.SplitSilently(api::FullKey(collection.id(), "f"), 901);
  cluster.SplitSilently(api::FullKey(collection.id(), "m"), 902);
  const FakeCall call = cluster.Call(1, Rpc::kCollectionDropCollection, Drop("orders"));
  ASSERT_TRUE(call.ok()) << call.result->message;
  EXPECT_EQ(call.Body<admin::v1::DropCollectionResponse>().ranges_emptied(), 3u);
  for (const char* key : {"a", "g", "n"}) {
    EXPECT_TRUE(cluster.RangeOf(api::FullKey(collection.id(), key))->dropped()) << key;
  }
}

// Creates the collection "orders" with id 3 and 20 ranges.
void CreateOfManyRanges(FakeCluster* cluster) {
  ASSERT_TRUE(cluster->Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  for (char key = 'b'; key < 'u'; ++key) {
    ASSERT_TRUE(
        cluster->Call(1, Rpc::kClusterSplitRange, SplitAt("orders", std::string(1, key))).ok());
  }
}

void ExpectAllDropped(const FakeCluster& cluster) {
  for (char key = 'a'; key < 'u'; ++key) {
    EXPECT_TRUE(cluster.RangeOf(api::FullKey(3, std::string(1, key)))->dropped()) << key;
  }
}

TEST(DropCollection, EmptiesEightRangesAtOnce) {
  FakeCluster cluster;
  CreateOfManyRanges(&cluster);
  for (char key = 'a'; key < 'u'; ++key) {
    const RangeId range(cluster.RangeOf(api::FullKey(3, std::string(1, key)))->range_id());
    cluster.SetLeader(range.value(), 2);
    cluster.front(3).OnLeader(range, StoreId(2));
  }
  cluster.stores_that_hold = {2};
  FakeCall call;
  cluster.Start(3, Rpc::kCollectionDropCollection, Drop("orders").SerializeAsString(), &call);
  // Node 3 knows only one range until that range reports a mismatch.
  for (const uint64_t emptied : {0, 0, 8, 16, 20}) {
    cluster.Settle();
    EXPECT_EQ(cluster.requests_executed(kv::Operation::kDropRange), emptied);
    EXPECT_FALSE(call.result.has_value() && emptied < 20);
    cluster.Release(2);
    cluster.stores_that_hold = {2};
  }
  cluster.stores_that_hold.clear();
  cluster.RunUntilDone(call);
  ASSERT_TRUE(call.ok()) << call.result->message;
  EXPECT_EQ(call.Body<admin::v1::DropCollectionResponse>().ranges_emptied(), 20u);
  ExpectAllDropped(cluster);
}

// The error says how far the call came, and a repeated call continues from there.
TEST(DropCollection, ThatFailsHalfwaySaysSoAndIsRepeated) {
  FakeCluster cluster;
  CreateOfManyRanges(&cluster);
  const uint64_t stuck = cluster.RangeOf(api::FullKey(3, "e"))->range_id();
  cluster.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kDropRange && request.range.value() == stuck) {
      answer.emplace();
      answer->outcome = range::Outcome::kFailedPrecondition;
      answer->message = "no";
    }
    return answer;
  };
  const FakeCall failed = cluster.Call(3, Rpc::kCollectionDropCollection, Drop("orders"));
  EXPECT_EQ(failed.result->code, absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(failed.result->message.find("ranges were emptied"), std::string::npos);
  EXPECT_FALSE(cluster.RangeOf(api::FullKey(3, "e"))->dropped());
  cluster.intercept = nullptr;
  EXPECT_TRUE(cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders")).ok());
  ExpectAllDropped(cluster);
}

TEST(DropCollection, WhoseCallerIsGoneIsGoneOnWithWhetherPlacementIsOnOrNot) {
  FakeCluster cluster;
  CreateOfManyRanges(&cluster);
  cluster.TellObservers(1);
  storage::v1::MetaCommand drop;
  drop.mutable_drop_collection()->set_collection_id(3);
  cluster.ApplyToMeta(drop);
  for (int i = 0; i < 60; ++i) cluster.Advance(seconds(1));
  EXPECT_FALSE(cluster.RangeOf(api::KeyPrefix(3))->dropped()) << "its caller may live";
  for (int i = 0; i < 40; ++i) cluster.Advance(seconds(1));
  ExpectAllDropped(cluster);
  EXPECT_EQ(cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders")).result->code,
            absl::StatusCode::kNotFound);
}

TEST(DropCollection, TakesAwayOneWhoseCreationBrokeOff) {
  FakeCluster cluster;
  cluster.intercept = [](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kSplit) {
      answer.emplace();
      answer->outcome = range::Outcome::kFailedPrecondition;
    }
    return answer;
  };
  EXPECT_FALSE(cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  cluster.intercept = nullptr;
  const FakeCall call = cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders"));
  ASSERT_TRUE(call.ok()) << call.result->message;
  EXPECT_EQ(call.Body<admin::v1::DropCollectionResponse>().ranges_emptied(), 0u);
  EXPECT_TRUE(cluster.Call(3, Rpc::kKvSet, SetIn("", "k")).ok()) << "the neighbour was emptied";
  EXPECT_EQ(cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders")).result->code,
            absl::StatusCode::kNotFound);
}

// Splits wait while the flag is set; no other request does.
FakeCluster::Interceptor HoldSplits(const bool* hold) {
  return [hold](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (*hold && request.operation == kv::Operation::kSplit) {
      answer.emplace();
      answer->outcome = range::Outcome::kNotLeader;
    }
    return answer;
  };
}

TEST(DropCollection, TheRangeOfACreationThatItOvertookIsDroppedByTheCreator) {
  for (const seconds patience : {seconds(30), seconds(1)}) {
    FakeCluster cluster;
    bool hold = true;
    cluster.intercept = HoldSplits(&hold);
    FakeCall create;
    cluster.Start(1, Rpc::kCollectionCreateCollection, Create("orders").SerializeAsString(),
                  &create, patience);
    for (int i = 0; i < 20; ++i) cluster.Advance(milliseconds(100));
    EXPECT_EQ(create.result.has_value(), patience == seconds(1)) << "its call ends in time";
    ASSERT_TRUE(cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders")).ok());
    hold = false;
    for (int i = 0; i < 50; ++i) cluster.Advance(milliseconds(100));
    ASSERT_TRUE(create.result.has_value());
    EXPECT_EQ(create.result->code, patience == seconds(1) ? absl::StatusCode::kDeadlineExceeded
                                                          : absl::StatusCode::kNotFound);
    EXPECT_EQ(cluster.RangeOf(api::KeyPrefix(3))->collection_id(), 3u);
    EXPECT_TRUE(cluster.RangeOf(api::KeyPrefix(3))->dropped());
  }
}

// A node crashes after its n-th request of the drop was executed, before it learns the answer.
class DropCrash : public ::testing::TestWithParam<int> {};

TEST_P(DropCrash, IsFinishedByRepeatingTheCallAtAnotherNode) {
  FakeCluster cluster;
  const auto collection = cluster.Call(1, Rpc::kCollectionCreateCollection, Create("orders"))
                              .Body<admin::v1::CreateCollectionResponse>()
                              .collection();
  ASSERT_TRUE(cluster.Call(1, Rpc::kClusterSplitRange, SplitAt("orders", "m")).ok());
  // Node 3 leads nothing, so every step is a message.
  cluster.CrashDuring(3, Rpc::kCollectionDropCollection, Drop("orders").SerializeAsString(),
                      GetParam());

  const FakeCall call = cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders"));
  // After the last step there is nothing left to drop.
  EXPECT_TRUE(call.ok() || call.result->code == absl::StatusCode::kNotFound)
      << call.result->message;
  for (const char* key : {"a", "z"}) {
    EXPECT_TRUE(cluster.RangeOf(api::FullKey(collection.id(), key))->dropped());
  }
  EXPECT_EQ(cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders")).result->code,
            absl::StatusCode::kNotFound);
  EXPECT_TRUE(cluster.Call(3, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  EXPECT_TRUE(cluster.Call(3, Rpc::kKvSet, SetIn("orders", "k")).ok());
}

TEST_P(DropCrash, OfManyRangesIsFinishedByRepeatingTheCallAtAnotherNode) {
  FakeCluster cluster;
  CreateOfManyRanges(&cluster);
  cluster.CrashDuring(3, Rpc::kCollectionDropCollection, Drop("orders").SerializeAsString(),
                      GetParam());
  const FakeCall call = cluster.Call(2, Rpc::kCollectionDropCollection, Drop("orders"));
  // After the last step there is nothing left to drop.
  EXPECT_TRUE(call.ok() || call.result->code == absl::StatusCode::kNotFound)
      << call.result->message;
  ExpectAllDropped(cluster);
  EXPECT_TRUE(cluster.Call(3, Rpc::kCollectionCreateCollection, Create("orders")).ok());
}

// The steps are: read, mark, look the ranges up, empty them, remove.
INSTANTIATE_TEST_SUITE_P(AfterStep, DropCrash, ::testing::Range(1, 9));

TEST(VacantRange, ADropDoesNotTrustARouteFromBeforeTheClaim) {
  FakeCluster cluster;
  auto scratch = Create("scratch");
  scratch.mutable_options()->set_replication_factor(1);
  ASSERT_TRUE(cluster.Call(1, Rpc::kCollectionCreateCollection, scratch).ok());
  const range::RangeDescriptor vacant = *cluster.RangeOf(api::KeyPrefix(4));
  ASSERT_TRUE(vacant.vacant());
  ASSERT_TRUE(cluster.Call(2, Rpc::kCollectionCreateCollection, Create("orders")).ok());
  ASSERT_FALSE(cluster.RangeOf(vacant.start_key())->dropped());
  cluster.RestartFront(3);
  cluster.front(3).OnDescriptor(vacant, /*leads=*/false);
  ASSERT_TRUE(cluster.Call(3, Rpc::kCollectionDropCollection, Drop("orders")).ok());
  EXPECT_TRUE(cluster.RangeOf(vacant.start_key())->dropped());
}

}  // namespace
}  // namespace rasputin::server
