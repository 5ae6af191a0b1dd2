// Whole stores compare their replicas, and halt and replace them, [R-11] and.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "range/offline/offline_store.h"
#include "range/store.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/repair.pb.h"
#include "rasputin/type/v1/comparison.pb.h"

namespace rasputin::range {
namespace {

class IntegrityTest : public testing::Test, public Evidence {
 protected:
  struct Journal final : CrashJournal {
    void Enter(RangeId, consensus::Index) override {}
    void Leave() override {}
    void OnHalt(RangeId, consensus::Index) override {}
    Advice Judge(RangeId range, consensus::Index at) const override {
      return range == RangeId(2) && at == index ? advice : Advice::kApply;
    }
    bool Suspects(RangeId, consensus::Index) const override { return index.IsSet(); }

    consensus::Index index;
    Advice advice = Advice::kHalt;
  };

  void Start(int members = 3, int interval_seconds = 0, uint64_t bytes_per_second = 2 << 20) {
    TestClusterOptions options;
    options.members = members;
    options.stores = 3;
    options.store.compare_interval = std::chrono::seconds(interval_seconds);
    options.store.compare_slice_bytes = 400;
    options.store.compare_bytes_per_second = bytes_per_second;
    options.add_ports = [this](int id, Ports* ports) {
      ports->evidence = this;
      ports->crashes = &journals_[id];
    };
    cluster_ = std::make_unique<TestCluster>(options);
    for (char key = 'a'; key <= 'z'; ++key) Set({key}, "100");
    ASSERT_TRUE(cluster_->Converges(2));
  }
  bool Keep(const Halt&, absl::string_view rows, bool, bool) override {
    absl::StrAppend(&kept_, rows);
    return true;
  }
  Response Call(kv::Operation operation, const std::string& key, const std::string& body) {
    return cluster_->CallLeader(2, operation, kv::FullKey(2, key), body);
  }
  void Set(const std::string& key, const std::string& value) {
    ASSERT_EQ(Call(kv::Operation::kSet, key, SetBody(key, value)).outcome, Outcome::kOk);
  }
  std::string Get(const std::string& key) {
    return ValueOf(Call(kv::Operation::kGet, key, GetBody(key))).value_or("missing");
  }
  // Overwrites one byte of the row, which by default turns 100 into 900.
  void Falsify(int store, const std::string& key, size_t position = 10) {
    std::string row = cluster_->engine(store).Get(kv::DataKey(2, key)).value().value();
    row.at(position) = '9';
    kv::EngineBatch batch;
    batch.Put(kv::DataKey(2, key), row);
    ASSERT_TRUE(cluster_->engine(store).Write(batch).ok());
  }
  type::v1::ComparisonOutcome Compare(uint64_t trusted_store = 0) {
    storage::v1::ComparisonRead read;
    read.set_run_id(++runs_);
    read.set_trusted_store_id(trusted_store);
    type::v1::RangeComparison verdict;
    for (int polls = 0; polls < 200 && verdict.run_id() == 0; ++polls) {
      const Response answer = Call(kv::Operation::kComparisonRead, "", read.SerializeAsString());
      EXPECT_TRUE(verdict.ParseFromString(std::string(answer.body)));
    }
    return verdict.outcome();
  }
  Census CensusAt(int store) { return cluster_->store(store).TakeCensus(cluster_->Now()); }
  bool HasVerdict() {
    return cluster_->engine(1).Get(kv::RangeRowKey(2, kv::kComparisonRow))->has_value();
  }
  int Follower() { return cluster_->Leader(2) % 3 + 1; }
  void Reboot(int store) {
    cluster_->Crash(store);
    cluster_->Restart(store);
  }
  bool Halts(int store) {
    return cluster_->RunUntil([&] { return !CensusAt(store).halts.empty(); });
  }

  uint64_t runs_ = 0;
  std::string kept_;
  std::map<int, Journal> journals_;
  std::unique_ptr<TestCluster> cluster_;
};

TEST_F(IntegrityTest, AFollowerOrLeaderThatDiffersIsKeptAsEvidenceAndReplaced) {
  Start();
  for (const int store : {Follower(), cluster_->Leader(2)}) {
    kept_.clear();
    Falsify(store, "m");
    EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_OUTVOTED);
    EXPECT_EQ(Get("m"), "100");
    ASSERT_TRUE(cluster_->Converges(2));
    EXPECT_THAT(kept_, testing::HasSubstr("900\n"));
    EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_EQUAL);
  }
}

TEST_F(IntegrityTest, AnOutvotedReplicaStaysHaltedAcrossARestartButKeepsTheQuorum) {
  Start();
  const int wrong = Follower();
  cluster_->drop = [](const consensus::Message& message) {
    return std::holds_alternative<consensus::SnapshotChunk>(message.body);
  };
  Falsify(wrong, "m");
  ASSERT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_OUTVOTED);
  Reboot(wrong);
  ASSERT_TRUE(Halts(wrong));
  cluster_->Crash(cluster_->Leader(2));
  Set("n", "200");
  EXPECT_NE(cluster_->Leader(2), wrong);
  EXPECT_EQ(Get("m"), "100");
}

TEST_F(IntegrityTest, ARecoveryHasAnOutvotedReplicaApplyItsWholeLog) {
  Start();
  const int wrong = Follower();
  cluster_->drop = [](const consensus::Message& message) {
    return std::holds_alternative<consensus::SnapshotChunk>(message.body);
  };
  Falsify(wrong, "m");
  ASSERT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_OUTVOTED);
  ASSERT_TRUE(Halts(wrong));
  Set("n", "200");
  cluster_->RunFor(1000);
  cluster_->Crash(wrong);
  StoreOptions options;
  options.lease_duration = std::chrono::milliseconds(1);
  options.log_segment_bytes = options.log_reserve_bytes = 1 << 20;
  const auto store = OfflineStore::Open(options, &cluster_->directory(wrong),
                                        &cluster_->engine(wrong), cluster_->Now());
  ASSERT_TRUE(store.ok()) << store.status();
  const storage::v1::ReplicaReport halted = (*store)->Find(RangeId(2)).value().value();
  ASSERT_LT(halted.applied_index(), halted.last_index());
  const consensus::LogPosition last{consensus::Term(halted.last_term()),
                                    consensus::Index(halted.last_index())};
  ASSERT_TRUE((*store)->Commit({{RangeId(2), last}}).ok());
  EXPECT_EQ((*store)->Find(RangeId(2)).value().value().applied_index(), halted.last_index());
}

TEST_F(IntegrityTest, TwoReplicasThatAreWrongInDifferentSlicesWaitForAnOperator) {
  Start();
  Falsify(1, "a");
  Falsify(2, "z");
  EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_DISPUTED);
  EXPECT_THAT(CensusAt(cluster_->Leader(2)).disputed_range_ids, testing::ElementsAre(2));
  EXPECT_EQ(kept_, "");
  EXPECT_EQ(Compare(3), type::v1::COMPARISON_OUTCOME_OUTVOTED);
  ASSERT_TRUE(cluster_->Converges(2));
  EXPECT_EQ(Get("a") + Get("z"), "100100");
}

TEST_F(IntegrityTest, ACopyThatIsMadeDuringADisputeHasNoVote) {
  Start(2);
  const int wrong = cluster_->Leader(2);
  Falsify(wrong, "m");
  ASSERT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_DISPUTED);
  ASSERT_TRUE(cluster_->AddVoter(2, 3));
  EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_DISPUTED);
  EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_DISPUTED);
  EXPECT_EQ(Compare(3 - wrong), type::v1::COMPARISON_OUTCOME_OUTVOTED);
  ASSERT_TRUE(cluster_->Converges(2));
  EXPECT_EQ(Get("m"), "100");
}

TEST_F(IntegrityTest, AnAbsentVoterMakesNoMajority) {
  Start();
  cluster_->Crash(Follower());
  EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_INCOMPLETE);
  EXPECT_EQ(CensusAt(cluster_->Leader(2)).compared_ranges, 0u);
  Falsify(cluster_->Leader(2), "m");
  EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_DISPUTED);
}

TEST_F(IntegrityTest, TheBackgroundComparesAndHeals) {
  Start(3, 2);
  Falsify(Follower(), "m");
  cluster_->RunFor(6000);
  EXPECT_TRUE(cluster_->Converges(2));
  cluster_->RunFor(6000);
  const Census census = CensusAt(cluster_->Leader(2));
  EXPECT_GT(census.compared_ranges, 0u);
  EXPECT_EQ(census.uncompared_ranges, 0u);
  EXPECT_LT(census.comparison_age_ms, 3000u);
}

// A slice takes half a second in these two tests, and there are at least five.
TEST_F(IntegrityTest, AComparisonEndsAlthoughTheLeaderChangesEachSecond) {
  Start(3, 2, /*bytes_per_second=*/800);
  for (int round = 0; round < 60 && !HasVerdict(); ++round) {
    ASSERT_TRUE(MergeSteps(cluster_.get()).Lead(2, Follower()));
    cluster_->RunFor(1000);
  }
  EXPECT_TRUE(HasVerdict());
}

TEST_F(IntegrityTest, AComparisonEndsAlthoughTheGenerationChangesEachSecond) {
  Start(2, 2, /*bytes_per_second=*/800);
  for (int round = 0; round < 60 && !HasVerdict(); ++round) {
    ASSERT_TRUE(round % 2 == 0 ? cluster_->AddLearner(2, 3) : cluster_->RemoveLearner(2, 3));
    cluster_->RunFor(1000);
  }
  EXPECT_TRUE(HasVerdict());
}

TEST_F(IntegrityTest, AComparisonThatResumesSkipsNoDifference) {
  for (int delay_ms = 4; delay_ms < 40; delay_ms += 4) {
    Start();
    const int leader = cluster_->Leader(2);
    const StoreId next(static_cast<uint64_t>(Follower()));
    Falsify(Follower() % 3 + 1, "g");
    const consensus::Instant at = cluster_->Now().boot + std::chrono::milliseconds(delay_ms);
    cluster_->before_turn = [&](int id) {
      if (id != leader || cluster_->Now().boot < at || cluster_->Leader(2) != leader) return;
      cluster_->store(id).TransferLease(cluster_->Now(), RangeId(2), next).IgnoreError();
    };
    EXPECT_EQ(Compare(), type::v1::COMPARISON_OUTCOME_OUTVOTED) << delay_ms;
    cluster_->before_turn = nullptr;
  }
}

TEST_F(IntegrityTest, ACommandThatFailsOnAMalformedRowCostsTheReplicaAndNotTheStore) {
  Start();
  Falsify(Follower(), "m", 0);
  ::rasputin::kv::v1::DeleteRequest request;
  request.set_key("m");
  ASSERT_EQ(Call(kv::Operation::kDelete, "m", request.SerializeAsString()).outcome, Outcome::kOk);
  ASSERT_TRUE(Halts(Follower()));
  EXPECT_TRUE(cluster_->Converges(2));
}

TEST_F(IntegrityTest, AnEntryThatEndsAllReplicasHaltsOnlyItsRangeUntilOneStoreSkipsIt) {
  Start();
  Set("m", "poison");
  const auto index =
      cluster_->store(cluster_->Leader(2)).DescribeReplica(cluster_->Now(), RangeId(2))->last;
  Set("n", "later");
  for (const int store : {1, 2, 3}) {
    journals_[store].index = index;
    Reboot(store);
  }
  ASSERT_TRUE(Halts(1) && Halts(2) && Halts(3));
  EXPECT_TRUE(cluster_->RunUntil([&] { return cluster_->Leader(1) != 0; }));
  EXPECT_EQ(cluster_->Leader(2), 0);
  journals_[2].advice = CrashJournal::Advice::kSkip;
  Reboot(2);
  EXPECT_EQ(Get("m"), "100");
  EXPECT_EQ(Get("n"), "later");
  EXPECT_TRUE(cluster_->Converges(2));
}

}  // namespace
}  // namespace rasputin::range
