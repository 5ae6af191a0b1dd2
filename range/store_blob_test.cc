// Tests whole stores with blob files: repairs [C-6], and snapshots that name values [C-7].

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "kv/blob/blob_engine.h"
#include "kv/blob/testing/memory_blob_files.h"
#include "kv/engine/blob_values.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/range_state/range_snapshot.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

using consensus::EventType;
using kv::Operation;

constexpr uint64_t kValueBytes = 4000;

// The values differ only in their end, which no name shows.
std::string Large(const std::string& tag) {
  return std::string(kValueBytes - tag.size(), '.') + tag;
}

// Store 1 leads range 2, stores 2 and 3 follow, and store 4 is spare. The key "k" has a large
// value.
class StoreBlobTest : public ::testing::Test {
 protected:
  StoreBlobTest() {
    EXPECT_TRUE(steps.Lead(2, 1));
    Put("k");
  }

  TestClusterOptions Options() {
    TestClusterOptions options;
    options.stores = 4;
    options.complete_flushes = true;
    options.store.lease_duration = std::chrono::milliseconds(200);
    options.store.flush_bytes = 1;
    options.store.log_retain_sizes = 0;
    options.store.log_retain_bytes = 1;
    options.store.changes.ring_bytes = 1;
    options.store.repairs_per_day_max = 2;
    options.wrap_engine = [this](int id, kv::Engine* rows) -> std::unique_ptr<kv::Engine> {
      kv::BlobOptions blob;
      blob.value_bytes_min = kValueBytes;
      if (files[id] == nullptr) files[id] = std::make_shared<kv::MemoryBlobFiles>();
      auto engine = kv::BlobEngine::Open(blob, rows, files[id]).value();
      engines[id] = engine.get();
      return engine;
    };
    return options;
  }

  void Put(const std::string& key) {
    ASSERT_EQ(steps.Set(2, key, Large(key)).outcome, Outcome::kOk);
    cluster.RunFor(50);
  }
  Outcome Get(const std::string& key) {
    return cluster.CallLeader(2, Operation::kGet, DefaultKey(key), GetBody(key)).outcome;
  }
  // The command has written a row, and perhaps its history, by the time it needs "k".
  Response CasAndDelete(uint64_t range = 2) {
    kv::v1::BatchRequest batch;
    batch.add_operations()->mutable_set()->set_key("small");
    auto* cas = batch.add_operations()->mutable_cas();
    cas->set_key("once");
    cas->set_expected_absent(true);
    batch.add_operations()->mutable_delete_()->set_key("k");
    return steps.Step(range, Operation::kBatch, batch.SerializeAsString());
  }
  // Returns the version from which history is kept.
  uint64_t KeepHistory() {
    storage::v1::CloseCommand close;
    close.mutable_retention()->set_duration_ms(600'000);
    storage::v1::CloseResult result;
    const Response closed = steps.Step(2, Operation::kClose, close.SerializeAsString());
    EXPECT_TRUE(result.ParseFromString(std::string(closed.body)));
    return result.floor();
  }
  // Flips a bit of each value. A second call undoes that.
  void Flip(const std::vector<int>& stores) {
    for (const int id : stores) {
      for (const kv::Extent& at : files[id]->Values()) files[id]->FlipBit(at.file, at.end() - 9);
    }
  }
  void Scrub(int id) {
    std::string last;
    ASSERT_TRUE(engines[id]->blob()->VerifyNext(&last).ok());
    cluster.RunFor(100);
  }
  bool CanRead(int id) { return engines[id]->Get(kv::DataKey(kDefaultCollectionId, "k")).ok(); }
  int64_t Count(EventType type) const {
    return std::count_if(cluster.events().begin(), cluster.events().end(),
                         [type](const consensus::Event& event) { return event.type == type; });
  }
  uint64_t Installed(int id) { return cluster.store(id).counters().snapshots_installed; }

  std::map<int, std::shared_ptr<kv::MemoryBlobFiles>> files;
  std::map<int, kv::Engine*> engines;
  TestCluster cluster{Options()};
  MergeSteps steps{&cluster};
};

TEST_F(StoreBlobTest, AReadGetsTheValueFromTheOnlyIntactMemberAndTheRepairIsDurable) {
  cluster.RunFor(1100);
  Flip({1, 2});
  EXPECT_EQ(steps.Value(2, "k"), Large("k"));
  cluster.RunFor(50);
  EXPECT_EQ(Count(EventType::kValueRepaired), 2);
  cluster.Crash(1);
  cluster.Restart(1);
  EXPECT_TRUE(CanRead(1));
}

TEST_F(StoreBlobTest, AnotherVersionIsNoRepairAndItsMemberMayStillCatchUp) {
  cluster.drop = [](const consensus::Message& message) {
    return message.to_store == StoreId(3) &&
           !std::holds_alternative<consensus::Repair>(message.body);
  };
  cluster.HoldFlushes(1, true);
  ASSERT_EQ(steps.Set(2, "k", Large("new")).outcome, Outcome::kOk);
  cluster.RunFor(50);
  Flip({1, 2});
  EXPECT_EQ(Get("k"), Outcome::kNotLeader);
  cluster.drop = nullptr;
  cluster.RunFor(1000);
  EXPECT_EQ(steps.Value(2, "k"), Large("new"));
  EXPECT_EQ(Count(EventType::kValueLost), 0);
}

TEST_F(StoreBlobTest, ALostValueStopsNeitherItsRangeNorAMoveAndCanBeReplaced) {
  Flip({1, 2, 3});
  EXPECT_EQ(Get("k"), Outcome::kDataLoss);
  EXPECT_EQ(CasAndDelete().outcome, Outcome::kDataLoss);
  EXPECT_EQ(steps.Value(2, "once"), "(none)");
  ASSERT_TRUE(cluster.AddVoter(2, 4));
  ASSERT_TRUE(steps.Lead(2, 4));
  EXPECT_EQ(Get("k"), Outcome::kDataLoss);
  Put("k");
  EXPECT_EQ(steps.Value(2, "k"), Large("k"));
  EXPECT_TRUE(cluster.Converges(2));
}

TEST_F(StoreBlobTest, ATransactionCannotLockALostValueThatItsResolveWouldNeed) {
  const uint64_t now = KeepHistory();
  Flip({1, 2, 3});
  EXPECT_EQ(Get("k"), Outcome::kDataLoss);
  storage::v1::TxnPart part;
  part.mutable_attempt()->set_client_id(1);
  part.mutable_attempt()->set_first_sequence(1);
  part.mutable_attempt()->set_issued_at_ms(now >> 16);
  part.set_home(DefaultKey("a"));
  storage::v1::TxnParticipant* blind = part.add_participants();
  blind->set_number(1);
  blind->set_key(DefaultKey("k"));
  blind->set_exclusive(true);
  blind->mutable_write()->set_kind(storage::v1::TxnOperation::KIND_SET);
  EXPECT_EQ(steps.Step(2, Operation::kPrepare, part.SerializeAsString()).outcome,
            Outcome::kDataLoss);
}

TEST_F(StoreBlobTest, ALeaderTakesItsCommandBackAndAppliesItOnce) {
  ASSERT_EQ(steps.Set(2, "small", "old").outcome, Outcome::kOk);
  KeepHistory();
  Flip({1});
  kv::v1::BatchResponse answer;
  ASSERT_TRUE(answer.ParseFromString(std::string(CasAndDelete().body)));
  ASSERT_EQ(answer.results_size(), 3);
  EXPECT_TRUE(answer.results(1).cas().success());
  EXPECT_EQ(Count(EventType::kValueRepaired), 1);
  cluster.RunFor(50);
  const std::string window = kv::RangeRowKey(2, kv::kWindowRow);
  EXPECT_EQ(engines[1]->Get(window), engines[2]->Get(window));
  EXPECT_TRUE(cluster.Converges(2));
  EXPECT_EQ(Installed(1), 0u);
}

TEST_F(StoreBlobTest, AFollowerThatIsTooLateForTheValueTakesASnapshot) {
  Flip({3});
  EXPECT_EQ(CasAndDelete().outcome, Outcome::kOk);
  EXPECT_TRUE(cluster.RunUntil([&] { return Installed(3) == 1; }));
  EXPECT_TRUE(cluster.Converges(2));
}

TEST_F(StoreBlobTest, ABlockedRangeThatWasAbsorbedComesWithItsNeighboursSnapshot) {
  ASSERT_EQ(steps.Split(2, "c", 3).outcome, Outcome::kOk);
  cluster.drop = [](const consensus::Message& message) {
    return std::holds_alternative<consensus::Repair>(message.body);
  };
  Flip({3});
  ASSERT_EQ(CasAndDelete(3).outcome, Outcome::kOk);
  ASSERT_EQ(steps.Merge(2, 3).outcome, Outcome::kOk);
  cluster.RunFor(100);
  ASSERT_FALSE(steps.IsGone(3, 3));
  cluster.drop = nullptr;
  EXPECT_TRUE(cluster.Converges(2));
  EXPECT_TRUE(steps.IsGone(3, 3));
}

TEST_F(StoreBlobTest, ARangeThatNeedsALostValueGoesOnWhenAFileIsPutBack) {
  Flip({1, 2, 3});
  cluster.before_turn = [&, lost = false](int) mutable {
    if (lost || Count(EventType::kValueLost) < 3) return;
    lost = true;
    Flip({2});
  };
  EXPECT_EQ(CasAndDelete().outcome, Outcome::kOk);
  EXPECT_EQ(Count(EventType::kValueLost), 3);
  EXPECT_TRUE(cluster.Converges(2));
}

TEST_F(StoreBlobTest, ASubscriberGetsARepairedValueOfTheHistory) {
  storage::v1::ChangesRead read;
  read.set_from_version(KeepHistory() + 1);
  read.set_wait_us(100'000);
  Put("h");
  ASSERT_EQ(steps.Set(2, "h", "small").outcome, Outcome::kOk);
  cluster.RunFor(50);
  Flip({1});
  const Response changes = steps.Step(2, Operation::kChanges, read.SerializeAsString());
  EXPECT_NE(std::string(changes.body).find(Large("h")), std::string::npos) << changes.message;
  EXPECT_GE(Count(EventType::kValueRepaired), 1);
}

TEST_F(StoreBlobTest, AStoreWithTooManyRepairsStopsUnlessAnotherIsDamagedToo) {
  std::vector<int> stopped;
  cluster.on_failure = [&](int id, const absl::Status& status) {
    EXPECT_TRUE(absl::IsDataLoss(status));
    stopped.push_back(id);
  };
  Put("l");
  Put("m");
  Flip({3});
  Scrub(3);
  EXPECT_EQ(stopped, std::vector<int>{3});
  cluster.Crash(3);
  cluster.Restart(3);
  cluster.RunFor(1000);
  Flip({2});
  Scrub(2);
  EXPECT_EQ(stopped, std::vector<int>{3});
  EXPECT_TRUE(cluster.Converges(2));
}

TEST_F(StoreBlobTest, AStoreWithTooManyRepairsGoesOnIfAnotherRangeNeedsItsVote) {
  cluster.on_failure = [](int, const absl::Status& status) { ADD_FAILURE() << status; };
  ASSERT_EQ(steps.Split(2, "x", 3).outcome, Outcome::kOk);
  ReplicaChange change;
  change.kind = ReplicaChange::Kind::kSetVoters;
  change.voters = {StoreId(1), StoreId(3)};
  ASSERT_TRUE(cluster.Change(3, change));
  Put("l");
  Put("m");
  Flip({3});
  Scrub(3);
  EXPECT_EQ(Count(EventType::kValueRepaired), 3);
}

TEST_F(StoreBlobTest, ASnapshotWaitsForTheRepairOfItsSender) {
  Flip({1});
  ASSERT_TRUE(cluster.AddVoter(2, 4));
  EXPECT_TRUE(CanRead(4));
  EXPECT_EQ(Count(EventType::kValueRepaired), 1);
}

TEST_F(StoreBlobTest, ASnapshotOverALossyLinkCarriesOnlyTheValuesThatTheMemberLacks) {
  constexpr uint64_t kValues = 300;  // Their names fill more than one chunk.
  for (uint64_t i = 0; i < kValues; ++i) steps.Set(2, std::to_string(i), Large("old"));
  cluster.RunFor(50);
  steps.CutOff(2, 3);
  for (const char* key : {"1", "99", "new"}) Put(key);
  cluster.RunFor(1500);
  cluster.drop = [acks = 0](const consensus::Message& message) mutable {
    return std::holds_alternative<consensus::SnapshotAck>(message.body) && ++acks % 2 == 0;
  };
  ASSERT_TRUE(cluster.RunUntil([&] { return Installed(3) == 1; }));
  EXPECT_LT(cluster.store(1).counters().snapshot_bytes_sent, kValues * kValueBytes / 5);
  EXPECT_TRUE(cluster.Converges(2));
}

TEST_F(StoreBlobTest, AReceiverThatGivesNoReplyIsSentWholeValues) {
  kv::RangeSnapshotReader reader(*engines[1], {2, DefaultKey(""), ""});
  reader.OnReply("");
  const std::string chunk = reader.Next().value();
  EXPECT_EQ(chunk[0], 1);
  EXPECT_NE(chunk.find(Large("k")), std::string::npos);
}

}  // namespace
}  // namespace rasputin::range
