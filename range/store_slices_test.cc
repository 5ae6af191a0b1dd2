// What a command costs in a turn does not grow with its range [H-23], and sessions end [H-22].

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/format/key.h"
#include "kv/range_state/session_rows.h"
#include "kv/range_state/slice.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

class SlicedStores {
 public:
  static constexpr uint64_t kSlice = 8;

  explicit SlicedStores(int members = 3) : cluster(Options(members)), members_(members) {
    EXPECT_TRUE(steps.Lead(2, 1));
  }

  // A client's repeat has the same id.
  Response SetAs(uint64_t client, const std::string& key, uint64_t range = 2) {
    Request request;
    request.range = RangeId(range);
    request.generation = Generation(steps.Of(range).generation());
    request.operation = kv::Operation::kSet;
    request.first_key = DefaultKey(key);
    request.body = SetBody(key, "v");
    request.id = {client, 1, 1, began_ms_};
    return cluster.Call(cluster.Leader(range), std::move(request));
  }
  void SetAsClients(uint64_t first, uint64_t last, uint64_t range = 2) {
    for (; first <= last; ++first) EXPECT_EQ(SetAs(first, "z", range).outcome, Outcome::kOk);
  }
  kv::v1::BatchResponse Batch(const kv::v1::BatchRequest& batch) {
    kv::v1::BatchResponse response;
    EXPECT_TRUE(response.ParseFromString(
        std::string(steps.Step(2, kv::Operation::kBatch, batch.SerializeAsString()).body)));
    EXPECT_EQ(response.results_size(), batch.operations_size());
    return response;
  }
  void SetExpiring(int keys, uint64_t expires_after_ms) {
    kv::v1::BatchRequest batch;
    for (int i = 0; i < keys; ++i) {
      auto& set = *batch.add_operations()->mutable_set();
      set.set_key(absl::StrCat("k", i));
      set.set_value("v");
      set.set_expires_after_ms(expires_after_ms);
    }
    Batch(batch);
  }
  uint64_t SessionRows(int store, uint64_t range) {
    const kv::KeySpan span = kv::SessionSpan(range);
    const auto rows = cluster.engine(store).NewIterator(span.begin, span.end);
    uint64_t count = 0;
    for (rows->Seek(span.begin); rows->Valid(); rows->Next()) ++count;
    return count;
  }
  // From now on, notes the most session rows that a turn of store 1 adds to the range.
  void WatchGrowth(uint64_t range) {
    cluster.before_turn = [this, range, rows = SessionRows(1, range)](int store) mutable {
      if (store != 1) return;
      const uint64_t before = std::exchange(rows, SessionRows(1, range));
      growth_max = std::max(growth_max, rows - before);
    };
  }
  void FlushAndRestart(int store) {
    EXPECT_TRUE(cluster.engine(store).StartFlush().ok());
    cluster.engine(store).CompleteFlush();
    cluster.Crash(store);
    cluster.Restart(store);
  }
  void SetClocks(int64_t error_ms) {
    for (int store = 1; store <= members_; ++store) cluster.SetWallError(store, error_ms);
  }

  TestCluster cluster;
  MergeSteps steps{&cluster};
  uint64_t growth_max = 0;

 private:
  static TestClusterOptions Options(int members) {
    TestClusterOptions options;
    options.members = members;
    options.store.slice_rows = kSlice;
    options.store.rewinds_versions = true;
    options.store.sweep_interval = std::chrono::hours(1);
    options.store.session_sweep_interval = std::chrono::seconds(1);
    return options;
  }

  const int members_;
  const uint64_t began_ms_ = cluster.Now().wall_us / 1000;
};

TEST(StoreSlices, SplitsAndMergesMoveOneSliceInATurn) {
  SlicedStores stores;
  stores.SetAsClients(1, 60);
  const absl::Cord first = stores.SetAs(61, "z").body;
  stores.WatchGrowth(10);
  ASSERT_EQ(stores.steps.Split(2, "m", 10).outcome, Outcome::kOk);
  EXPECT_EQ(stores.growth_max, SlicedStores::kSlice);
  EXPECT_EQ(stores.SetAs(61, "z", 10).body, first);
  stores.SetAsClients(100, 160, 10);
  const absl::Cord second = stores.SetAs(161, "z", 10).body;
  stores.WatchGrowth(2);
  ASSERT_EQ(stores.steps.Merge(2, 10).outcome, Outcome::kOk);
  EXPECT_LE(stores.growth_max, 2 * SlicedStores::kSlice);
  EXPECT_EQ(stores.SetAs(161, "z").body, second);
  EXPECT_TRUE(stores.cluster.Converges(2));
}

TEST(StoreSlices, ARestartDeletesHalfACopyAndMakesItAgain) {
  SlicedStores stores;
  stores.SetAsClients(1, 60);
  ASSERT_EQ(stores.steps.Split(2, "m", 10).outcome, Outcome::kOk);
  ASSERT_TRUE(stores.cluster.RunUntil([&] { return stores.SessionRows(2, 10) > 0; }));
  ASSERT_TRUE(stores.steps.IsGone(2, 10));
  stores.FlushAndRestart(2);
  EXPECT_EQ(stores.SessionRows(2, 10), 0u);
  EXPECT_TRUE(stores.cluster.Converges(10));
}

TEST(StoreSlices, ANewCollectionInheritsNoSessions) {
  SlicedStores stores;
  stores.SetAsClients(1, 3);
  ASSERT_EQ(
      stores.steps.Step(2, kv::Operation::kSplit, SplitBody(CollectionPrefix(9), 10, 9)).outcome,
      Outcome::kOk);
  EXPECT_EQ(stores.SessionRows(1, 10), 0u);
}

TEST(StoreSlices, IdleClientsCountInTheSizeAndGoWithoutAWrite) {
  SlicedStores stores;
  stores.SetAsClients(1, 200);
  TestCluster& cluster = stores.cluster;
  EXPECT_GT(cluster.store(1).DescribeLoad(cluster.Now(), RangeId(2), false)->load.size_bytes(),
            10'000u);
  stores.SetClocks(13 * 60'000);
  cluster.RunFor(10'000);
  EXPECT_EQ(stores.SessionRows(3, 2), 1u);
  const uint64_t messages = cluster.messages_sent();
  cluster.RunFor(1500);
  EXPECT_LT(cluster.messages_sent(), messages + 8) << "the range is idle again";
}

TEST(StoreSlices, ARewindGoesOnWhereARestartHasInterruptedIt) {
  SlicedStores stores;
  TestCluster& cluster = stores.cluster;
  stores.SetAsClients(1, 20);
  stores.SetClocks(300'000);
  cluster.RunFor(8000);
  stores.SetExpiring(200, 100'000);
  stores.SetClocks(0);
  const auto progress = [&] { return kv::ReadSliceProgress(2, cluster.engine(2)).value(); };
  ASSERT_TRUE(cluster.RunUntil([&] { return progress().cursor.carried != 0; }));
  stores.FlushAndRestart(2);
  ASSERT_TRUE(cluster.RunUntil([&] { return progress().index == 0; }));
  EXPECT_TRUE(cluster.Converges(2));
  ASSERT_TRUE(stores.steps.Lead(2, 2));
  for (const char* key : {"k0", "k99"}) EXPECT_EQ(stores.steps.Value(2, key), "v");
}

TEST(StoreSlices, AJobCrossesTheExpiredRowsOfAnIntervalOnce) {
  SlicedStores stores;
  stores.SetExpiring(200, 1);
  stores.steps.Set(2, "a", "This raises the floor.");
  storage::v1::Transaction empty;
  empty.add_comparisons()->set_key(DefaultKey("k"));
  empty.mutable_comparisons(0)->mutable_interval()->set_end(DefaultKey("l"));
  const auto holds = [&] {
    return stores.steps.Step(2, kv::Operation::kCommit, empty.SerializeAsString())
        .body.StartsWith("\x08\x01");
  };
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(holds());
    EXPECT_EQ(stores.cluster.store(1).counters().load_jobs, 1u);
  }
  stores.steps.Set(2, "k5", "alive");
  EXPECT_FALSE(holds());
}

TEST(StoreSlices, ABatchMovesOnlySoMuchToTheHistory) {
  SlicedStores stores(/*members=*/1);
  kv::v1::BatchRequest batch;
  for (int i = 0; i < 17; ++i) {
    const std::string key = absl::StrCat("k", i);
    kv::EngineBatch row;
    row.Put(kv::DataKey(kDefaultCollectionId, key),
            kv::EncodeRowHeader({1}, 0) + std::string(4 << 20, 'v'));
    ASSERT_TRUE(stores.cluster.engine(1).Write(row).ok());
    batch.add_operations()->mutable_delete_()->set_key(key);
  }
  batch.add_operations()->mutable_get()->set_key("absent");
  storage::v1::CloseCommand close;
  close.mutable_retention()->set_duration_ms(60'000);
  stores.steps.Step(2, kv::Operation::kClose, close.SerializeAsString());
  const kv::v1::BatchResponse first = stores.Batch(batch);
  EXPECT_EQ(first.results(2).delete_().previous_value().size(), 4u << 20);
  EXPECT_TRUE(first.results(15).delete_().found() && first.results(15).delete_().value_omitted());
  EXPECT_TRUE(first.results(16).has_error() && first.results(17).has_error());
  EXPECT_TRUE(stores.Batch(batch).results(16).delete_().found());
}

// Range 10 is a keyspace with 400 keys at revision 2, and store 1 leads it.
class SlicedKeyspace : public testing::Test, public Completion {
 protected:
  static constexpr uint64_t kKeyspace = 9;

  SlicedKeyspace() {
    storage::v1::SplitCommand split;
    EXPECT_TRUE(split.ParseFromString(SplitBody(CollectionPrefix(kKeyspace), 10, kKeyspace)));
    split.set_child_collection_type(type::v1::COLLECTION_TYPE_ETCD);
    stores_.steps.Step(2, kv::Operation::kSplit, split.SerializeAsString());
    EXPECT_TRUE(stores_.steps.Lead(10, 1));
    etcdserverpb::TxnRequest puts;
    for (int i = 0; i < 400; ++i) {
      puts.add_success()->mutable_request_put()->set_key(absl::StrCat("k", i));
    }
    EXPECT_EQ(cluster_.Call(1, WriteOf(puts, 1)).outcome, Outcome::kOk);
    EXPECT_TRUE(cluster_.Converges(10));
  }

  void Done(Response response) override { answer_ = std::move(response); }

  Request WriteOf(const etcdserverpb::TxnRequest& transaction, uint64_t sequence) {
    storage::v1::KeyspaceWrite write;
    write.add_transactions()->set_request(transaction.SerializeAsString());
    Request request;
    request.range = RangeId(10);
    request.generation = Generation(stores_.steps.Of(10).generation());
    request.operation = kv::Operation::kKeyspaceWrite;
    request.first_key = CollectionPrefix(kKeyspace);
    request.body = write.SerializeAsString();
    request.id = {7, sequence, 1, static_cast<uint64_t>(cluster_.Now().wall_us / 1000)};
    return request;
  }
  Request Deletion() {
    etcdserverpb::TxnRequest transaction;
    transaction.add_success()->mutable_request_delete_range()->set_key("k");
    transaction.mutable_success(0)->mutable_request_delete_range()->set_range_end("l");
    Request request = WriteOf(transaction, 2);
    request.completion = this;
    return request;
  }
  kv::KeyspaceStateRow StateAt(int store) {
    const kv::IndexedBatch rows(&cluster_.engine(store));
    return kv::KeyspaceRows({10, kKeyspace}, rows).State();
  }
  void BeginDeletion() {
    cluster_.store(1).Submit(cluster_.NowAt(1), Deletion());
    ASSERT_TRUE(cluster_.RunUntil([this] { return StateAt(1).unfinished != 0; }));
  }
  // Repeats the deletion, which must have taken effect once.
  void ExpectOneDeletion() {
    ASSERT_TRUE(cluster_.RunUntil([this] { return cluster_.Leader(10) != 0; }));
    storage::v1::KeyspaceResult result;
    ASSERT_TRUE(
        result.ParseFromString(std::string(cluster_.Call(cluster_.Leader(10), Deletion()).body)));
    ASSERT_EQ(result.decisions_size(), 1);
    EXPECT_EQ(result.decisions(0).deleted(0), 400u);
    EXPECT_TRUE(cluster_.Converges(10));
    for (const int store : {1, 2, 3}) EXPECT_EQ(StateAt(store).revision, 3u);
  }

  std::optional<Response> answer_;
  SlicedStores stores_;
  TestCluster& cluster_ = stores_.cluster;
};

TEST_F(SlicedKeyspace, ServesReadsRenewalsAndOtherRangesDuringALargeDeletion) {
  BeginDeletion();
  storage::v1::KeyspaceRead count;
  count.mutable_page();
  storage::v1::KeyspaceAnswer counted;
  ASSERT_TRUE(counted.ParseFromString(std::string(
      stores_.steps.Step(10, kv::Operation::kKeyspaceRead, count.SerializeAsString()).body)));
  EXPECT_EQ(counted.count(), 400u);
  storage::v1::KeyspaceLeaseRead renewal;
  renewal.set_kind(storage::v1::KeyspaceLeaseRead::KIND_KEEP_ALIVE);
  EXPECT_EQ(stores_.steps.Step(10, kv::Operation::kKeyspaceLeaseRead, renewal.SerializeAsString())
                .outcome,
            Outcome::kOk);
  EXPECT_EQ(stores_.steps.Set(2, "a", "v").outcome, Outcome::kOk);
  EXPECT_FALSE(answer_.has_value());
  ExpectOneDeletion();
}

TEST_F(SlicedKeyspace, BeginsAnewAfterTheLeaderHasDiedBetweenTwoSlices) {
  BeginDeletion();
  cluster_.RunFor(20);
  stores_.FlushAndRestart(1);
  EXPECT_NE(StateAt(1).unfinished, 0u);
  ExpectOneDeletion();
}

TEST_F(SlicedKeyspace, AReplicaThatACrashHasSetBackServesNoReadUntilItHasCaughtUp) {
  storage::v1::KeyspaceRead any;
  any.set_any_replica(true);
  const auto read_at_follower = [&] {
    Request request = WriteOf({}, 0);
    request.operation = kv::Operation::kKeyspaceRead;
    request.body = any.SerializeAsString();
    request.id = {};
    return cluster_.Call(2, std::move(request)).outcome;
  };
  stores_.FlushAndRestart(2);
  ASSERT_EQ(cluster_.Call(1, Deletion()).outcome, Outcome::kOk);
  ASSERT_TRUE(cluster_.Converges(10));
  cluster_.Isolate(2, true);
  EXPECT_EQ(read_at_follower(), Outcome::kOk);
  cluster_.Crash(2);
  cluster_.Restart(2);
  ASSERT_EQ(StateAt(2).revision, 2u);
  EXPECT_EQ(read_at_follower(), Outcome::kNotLeader);
  cluster_.Isolate(2, false);
  ASSERT_TRUE(cluster_.Converges(10));
  EXPECT_EQ(read_at_follower(), Outcome::kOk);
}

TEST_F(SlicedKeyspace, ANewMemberGoesOnFromASnapshotOfTheMiddle) {
  ASSERT_TRUE(cluster_.SetVoters(10, {1, 2}));
  ASSERT_TRUE(cluster_.RunUntil([this] { return stores_.steps.IsGone(3, 10); }));
  // The leader takes no snapshot for a store that does not support it.
  cluster_.Isolate(3, true);
  cluster_.RunFor(5000);
  ASSERT_TRUE(cluster_.AddLearner(10, 3));
  etcdserverpb::TxnRequest slow;  // It outlasts the time between two requests for support.
  for (int i = 400; i < 4000; ++i) {
    slow.add_success()->mutable_request_put()->set_key(absl::StrCat("k", i));
  }
  Request request = WriteOf(slow, 2);
  request.completion = this;
  cluster_.store(1).Submit(cluster_.NowAt(1), std::move(request));
  ASSERT_TRUE(cluster_.RunUntil([this] { return StateAt(1).unfinished != 0; }));
  cluster_.Isolate(3, false);
  ASSERT_TRUE(cluster_.RunUntil([this] { return StateAt(3).keys != 0; }));
  EXPECT_NE(StateAt(3).unfinished, 0u);
  ASSERT_TRUE(cluster_.RunUntil([this] { return answer_.has_value(); }));
  EXPECT_TRUE(cluster_.Converges(10));
  EXPECT_EQ(StateAt(3).keys, 4000u);
}

}  // namespace
}  // namespace rasputin::range
