// Calls that have looked a name up, and then outlast a loss [R-37] or a swap [R-38].

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "api/route/full_key.h"
#include "api/route/router.h"
#include "etcd/rpc.pb.h"
#include "kv/log/log_keys.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kLostAt = 77;

class StaleNamesTest : public testing::Test {
 protected:
  uint64_t Create(const std::string& name, type::v1::CollectionType type) {
    admin::v1::CreateCollectionRequest create;
    create.set_name(name);
    create.set_type(type);
    const FakeCall created = cluster_.Call(1, Rpc::kCollectionCreateCollection, create);
    return created.Body<admin::v1::CreateCollectionResponse>().collection().id();
  }

  // Changes the collection's row, and lets node 1 read it.
  void Announce(const storage::v1::MetaCommand& command, const std::string& name) {
    cluster_.ApplyToMeta(command);
    admin::v1::GetCollectionRequest get;
    get.set_name(name);
    ASSERT_TRUE(cluster_.Call(1, Rpc::kCollectionGetCollection, get).ok());
  }

  void AnnounceLoss(uint64_t id, const std::string& name) {
    storage::v1::MetaCommand command;
    command.mutable_note_loss()->set_collection_id(id);
    Announce(command, name);
    ASSERT_TRUE(cluster_.front(1).router().StandingOf(id).closed);
  }

  void AnnounceFence(uint64_t id, const std::string& name) {
    storage::v1::MetaCommand command;
    command.mutable_end_swap()->add_ids(id);
    command.mutable_end_swap()->add_fences(1);
    Announce(command, name);
    ASSERT_EQ(cluster_.front(1).router().StandingOf(id).fence, 1u);
  }

  // Starts a transaction that reads two ranges, of which the second has these marks.
  void StartReading(const std::string& name, uint64_t lost_at, uint64_t fence, FakeCall* call) {
    cluster_.SplitSilently(api::FullKey(2, "m"), 50);
    cluster_.Mark(api::FullKey(2, "a"), 0, 0);
    cluster_.Mark(api::FullKey(2, "z"), lost_at, fence);
    cluster_.Start(1, Rpc::kTxnCommit, ReadOfBoth(name).SerializeAsString(), call);
    cluster_.Settle();
  }

  static txn::v1::CommitRequest ReadOfBoth(const std::string& name) {
    txn::v1::CommitRequest commit;
    for (const char* key : {"a", "z"}) {
      txn::v1::Operation* operation = commit.add_operations();
      operation->set_collection(name);
      operation->mutable_get()->set_key(key);
    }
    return commit;
  }

  bool ReadsSecondRange(const std::string& name) {
    kv::v1::GetRequest get;
    get.set_collection(name);
    get.set_key("z");
    return cluster_.Call(1, Rpc::kKvGet, get).ok();
  }

  FakeCluster cluster_;
};

TEST_F(StaleNamesTest, ATransactionDoesNotWaitUntilALostRangeReadsAsEmpty) {
  FakeCall read;
  StartReading("default", kLostAt, 0, &read);
  AnnounceLoss(2, "default");
  cluster_.RunUntilDone(read);
  EXPECT_EQ(read.result->code, absl::StatusCode::kUnavailable);
  EXPECT_TRUE(ReadsSecondRange("default@2"));
}

TEST_F(StaleNamesTest, ATransactionDoesNotWaitForTheEndOfASwap) {
  FakeCall read;
  StartReading("default", 0, 1, &read);
  AnnounceFence(2, "default");
  cluster_.RunUntilDone(read);
  EXPECT_EQ(read.result->code, absl::StatusCode::kUnavailable);
  EXPECT_TRUE(ReadsSecondRange("default"));
}

TEST_F(StaleNamesTest, ARetentionThatIsUnderWayDoesNotReadALostRange) {
  bool has_begun = false;
  bool is_closed = false;
  int lost_reads = 0;
  const std::string partition = kv::LogPartitionKey("stream", 0);
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation != kv::Operation::kLogRead) return answer;
    const bool is_lost = cluster_.RangeOf(request.first_key)->lost_at() != 0;
    has_begun = true;
    lost_reads += is_lost ? 1 : 0;
    answer = range::Refuse(range::Outcome::kNotLeader, "the range is slow to start");
    if (is_lost || !is_closed) return answer;
    storage::v1::LogResult due;
    due.add_names(partition);
    answer.emplace().body = due.SerializeAsString();
    return answer;
  };
  const uint64_t id = Create("events", type::v1::COLLECTION_TYPE_LOG);
  cluster_.SplitSilently(api::FullKey(id, partition), 5000);
  cluster_.Mark(api::KeyPrefix(id), 0, 0);
  cluster_.Mark(api::FullKey(id, partition), kLostAt, 0);
  cluster_.Advance(std::chrono::seconds(2));
  ASSERT_TRUE(has_begun);
  AnnounceLoss(id, "events");
  is_closed = true;
  cluster_.Advance(std::chrono::seconds(5));
  EXPECT_EQ(lost_reads, 0);
}

TEST_F(StaleNamesTest, APutThatRestsDuringASwapFails) {
  int puts = 0;
  // A fake range keeps no objects.
  cluster_.intercept = [&puts](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (kv::FamilyOf(request.operation) == kv::Family::kObject) answer.emplace();
    puts += request.operation == kv::Operation::kObjectPut ? 1 : 0;
    return answer;
  };
  const uint64_t id = Create("files", type::v1::COLLECTION_TYPE_OBJECT);
  object::v1::PutRequest first;
  first.set_collection("files");
  first.set_name("report");
  first.set_data("bytes");
  FakeCall put;
  cluster_.Open(1, Rpc::kObjectPut, first, &put);
  cluster_.Mark(api::KeyPrefix(id), 0, 1);
  AnnounceFence(id, "files");
  cluster_.EndInput(&put);
  cluster_.RunUntilDone(put);
  EXPECT_EQ(put.result->code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(puts, 0);
  cluster_.Call(1, Rpc::kObjectPut, first);
  EXPECT_EQ(puts, 1);
}

TEST_F(StaleNamesTest, ANodeThatHasMissedASwapListsAndSplitsTheRightRanges) {
  const uint64_t id = Create("copy", type::v1::COLLECTION_TYPE_KV);
  storage::v1::MetaCommand command;
  storage::v1::EndSwap& swap = *command.mutable_end_swap();
  for (const uint64_t side : {uint64_t{2}, id}) {
    swap.add_ids(side);
    swap.add_fences(2);
    swap.mutable_swap()->add_names((side == 2 ? "default@" : "copy@") + std::to_string(side));
  }
  cluster_.ApplyToMeta(command);
  admin::v1::ListRangesRequest list;
  list.set_collection("default");
  const auto listed =
      cluster_.Call(2, Rpc::kDirectoryListRanges, list).Body<admin::v1::ListRangesResponse>();
  ASSERT_EQ(listed.routes_size(), 1);
  EXPECT_EQ(listed.routes(0).range().collection_id(), id);
  admin::v1::SplitRangeRequest split;
  split.set_split_key("m");
  const auto halves =
      cluster_.Call(3, Rpc::kClusterSplitRange, split).Body<admin::v1::SplitRangeResponse>();
  EXPECT_EQ(halves.right().collection_id(), id);
}

TEST_F(StaleNamesTest, AStreamOfEtcdNeverLearnsThatALostKeyspaceHasNoLeases) {
  const uint64_t id = cluster_.CreateKeyspace("space").id();
  etcdserverpb::LeaseKeepAliveRequest renewal;
  renewal.set_id(5);
  FakeCall stream;
  cluster_.Open(1, Rpc::kEtcdLeaseKeepAlive, renewal, &stream);
  cluster_.Mark(api::KeyPrefix(id), kLostAt, 0);
  AnnounceLoss(id, "space");
  const uint64_t reads = cluster_.requests_executed(kv::Operation::kKeyspaceLeaseRead);
  cluster_.Send(renewal, &stream);
  cluster_.Advance(std::chrono::seconds(1));
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kKeyspaceLeaseRead), reads);
}

}  // namespace
}  // namespace rasputin::server
