// Tests with whole stores that jobs wait for the disk instead of turns, and change no answer.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/replica/read_jobs.h"
#include "range/replica/row_loader.h"
#include "range/testing/cold_cluster.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

class StoreColdTest : public testing::Test, public ColdCluster {
 protected:
  const Reply& Get(const std::string& key) { return Send(kv::Operation::kGet, key, GetBody(key)); }
  const Reply& Cas(const std::string& key, const std::string& from, const std::string& to) {
    kv::v1::CasRequest cas;
    cas.set_key(key);
    cas.set_expected_value(from);
    cas.set_value(to);
    return Send(kv::Operation::kCas, key, cas.SerializeAsString());
  }
  template <typename Message>
  Message AwaitAs(const Reply& reply) {
    const Response& response = Await(reply);
    EXPECT_EQ(response.outcome, Outcome::kOk) << response.message;
    Message message;
    EXPECT_TRUE(message.ParseFromString(std::string(response.body)));
    return message;
  }
  // Checks that store 1 has started this many jobs, and does not answer without them.
  void ExpectHeld(const Reply& reply, size_t jobs = 1) {
    cluster.RunFor(20);
    EXPECT_FALSE(reply.has_value());
    EXPECT_EQ(readers(1).waiting(), jobs);
  }
};

TEST_F(StoreColdTest, WarmRowsNeedNoJob) {
  EXPECT_EQ(ValueOf(Await(Get("a"))), "old");
  EXPECT_TRUE(AwaitAs<kv::v1::CasResponse>(Cas("a", "old", "new")).success());
  EXPECT_EQ(cluster.store(1).counters().read_jobs, 0u);
  EXPECT_EQ(cluster.store(1).counters().load_jobs, 0u);
}

TEST_F(StoreColdTest, ASetPassesAColdGet) {
  Chill(1);
  const Reply& get = Get("a");
  ExpectHeld(get);
  EXPECT_EQ(steps.Set(kRange, "a", "new").outcome, Outcome::kOk);
  EXPECT_EQ(ValueOf(Await(get)), "old");
  EXPECT_EQ(cluster.store(1).counters().read_jobs, 1u);
}

TEST_F(StoreColdTest, AJobReadsTheStateOfItsStart) { EXPECT_EQ(ScanBesideAWrite(), ""); }

TEST_F(StoreColdTest, AJobKnowsTheLocks) { EXPECT_EQ(ScanUpToALock(), ""); }

TEST_F(StoreColdTest, ASplitVoidsTheResultOfAJob) {
  Chill(1);
  const Reply& get = Get("b");
  ExpectHeld(get);
  cluster.engine(1).SetCold(/*seed=*/1, /*one_in=*/0);
  ASSERT_EQ(steps.Split(kRange, "b", 10).outcome, Outcome::kOk);
  EXPECT_EQ(Await(get).outcome, Outcome::kRangeMismatch);
}

TEST_F(StoreColdTest, ADeposedLeaderWithholdsTheResultOfAJob) {
  Chill(1);
  const Reply& get = Get("a");
  ExpectHeld(get);
  ASSERT_TRUE(steps.Lead(kRange, 2));
  EXPECT_EQ(Await(get).outcome, Outcome::kNotLeader);
}

TEST_F(StoreColdTest, ALapseOfTheLeaseStartsNoSecondJob) {
  cluster.RunFor(2000);  // The first lease is long.
  Chill(1);
  const Reply& get = Get("a");
  ExpectHeld(get);
  cluster.Isolate(1, true);
  ASSERT_TRUE(cluster.RunUntil([this] { return cluster.Leader(kRange) == 0; }));
  cluster.RunFor(30);
  cluster.Isolate(1, false);
  ASSERT_TRUE(cluster.RunUntil([this] { return cluster.Leader(kRange) == 1; }));
  ExpectHeld(get);
  EXPECT_EQ(Await(get).outcome, Outcome::kOk);
}

TEST_F(StoreColdTest, ReadsBeyondTheLimitWaitForAPlace) {
  Chill(1);
  std::vector<const Reply*> gets;
  for (int i = 0; i < 3 * ReadJobs::kWeightMax; ++i) gets.push_back(&Get(absl::StrCat("k", i)));
  ExpectHeld(*gets.front(), ReadJobs::kWeightMax);
  for (const Reply* get : gets) EXPECT_EQ(Await(*get).outcome, Outcome::kOk);
}

TEST_F(StoreColdTest, OtherRangesApplyWhileOneLoads) {
  ASSERT_EQ(steps.Split(kRange, "m", 10).outcome, Outcome::kOk);
  ASSERT_TRUE(steps.Lead(10, 1));
  cluster.RunFor(100);
  Chill(1);
  const Reply& first = Cas("a", "old", "mid");
  const Reply& second = Cas("b", "old", "mid");
  const Reply& set = Send(kv::Operation::kSet, "a", SetBody("a", "new"));
  ExpectHeld(first, 2);
  EXPECT_EQ(steps.Set(10, "z", "new").outcome, Outcome::kOk);
  EXPECT_FALSE(set.has_value());
  EXPECT_TRUE(AwaitAs<kv::v1::CasResponse>(first).success());
  EXPECT_TRUE(AwaitAs<kv::v1::CasResponse>(second).success());
  EXPECT_EQ(Await(set).outcome, Outcome::kOk);
  EXPECT_EQ(steps.Value(kRange, "a"), "new");
}

TEST_F(StoreColdTest, ASplitLoadsTheSessionTable) {
  Chill(1);
  const Reply& split =
      Send(kv::Operation::kSplit, "m", SplitBody(DefaultKey("m"), 10, kDefaultCollectionId));
  ExpectHeld(split);
  EXPECT_EQ(Await(split).outcome, Outcome::kOk);
}

TEST_F(StoreColdTest, ASplitReadsItsSessionsBehindTheWritesBeforeIt) {
  EXPECT_EQ(RepeatBehindAColdSplit(), "");
}

TEST_F(StoreColdTest, AFollowerLoadsToo) {
  Chill(2);
  const Reply& cas = Cas("a", "old", "new");
  ASSERT_TRUE(cluster.RunUntil([&] { return readers(2).waiting() == 1; }));
  EXPECT_TRUE(AwaitAs<kv::v1::CasResponse>(cas).success());
  EXPECT_TRUE(cluster.Converges(kRange));
}

TEST_F(StoreColdTest, LoadsBeyondTheLimitWaitForAPlace) {
  Chill(1);
  std::vector<const Reply*> writes;
  for (size_t i = 0; i < 3 * RowLoader::kJobsMax; ++i) {
    writes.push_back(&Cas(absl::StrCat("k", i), "old", "new"));
  }
  ExpectHeld(*writes.front(), RowLoader::kJobsMax);
  for (const Reply* write : writes) EXPECT_EQ(Await(*write).outcome, Outcome::kOk);
}

TEST_F(StoreColdTest, ATrialLoadsTheIntervalOfATransaction) {
  storage::v1::Transaction transaction;
  storage::v1::TxnComparison& comparison = *transaction.add_comparisons();
  comparison.set_key(DefaultKey("a"));
  comparison.mutable_interval()->set_end(DefaultKey("c"));
  Chill(1);
  const Reply& commit = Send(kv::Operation::kCommit, "a", transaction.SerializeAsString());
  ExpectHeld(commit);
  EXPECT_EQ(Await(commit).outcome, Outcome::kOk);
}

TEST_F(StoreColdTest, AWatchWaitsForItsRows) {
  storage::v1::WatchRead watch;
  watch.set_start("a");
  watch.set_end("c");
  watch.set_after(1);
  Chill(1);
  const Reply& reply = Send(kv::Operation::kWatch, "a", watch.SerializeAsString());
  ExpectHeld(reply);
  EXPECT_TRUE(AwaitAs<storage::v1::WatchResult>(reply).changed());
}

TEST_F(StoreColdTest, ADeposedLeaderRefusesAWatchThatWaitsForItsRows) {
  storage::v1::WatchRead watch;
  watch.set_start("a");
  watch.set_end("c");
  watch.set_after(1);
  Chill(1);
  const Reply& reply = Send(kv::Operation::kWatch, "a", watch.SerializeAsString());
  ExpectHeld(reply);
  ASSERT_TRUE(steps.Lead(kRange, 2));
  ASSERT_TRUE(cluster.RunUntil([&reply] { return reply.has_value(); }));
  EXPECT_EQ(Await(reply).outcome, Outcome::kNotLeader);
}

TEST_F(StoreColdTest, ACatchUpOutlastsTheWaitOfItsRequest) {
  storage::v1::CloseCommand close;
  close.mutable_retention()->set_duration_ms(600'000);
  const auto closed = AwaitAs<storage::v1::CloseResult>(
      Send(kv::Operation::kClose, "a", close.SerializeAsString()));
  ASSERT_EQ(steps.Set(kRange, "a", "new").outcome, Outcome::kOk);
  // A restart empties the ring of recent changes.
  cluster.engine(1).StartFlush().IgnoreError();
  cluster.engine(1).CompleteFlush();
  cluster.Crash(1);
  cluster.Restart(1);
  ASSERT_TRUE(steps.Lead(kRange, 1));
  storage::v1::ChangesRead read;
  read.set_from_version(closed.horizon() + 1);
  read.set_wait_us(5000);
  Chill(1);
  const Reply& reply = Send(kv::Operation::kChanges, "a", read.SerializeAsString());
  ExpectHeld(reply);
  EXPECT_NE(AwaitAs<storage::v1::ChangesResult>(reply).changes().find("new"), std::string::npos);
}

// Store 3 lacks entries of two ranges that store 1 leads, and that have left its log's cache.
class StoreCatchUpTest : public testing::Test {
 protected:
  StoreCatchUpTest() {
    CHECK(steps.Split(2, "m", 10).outcome == Outcome::kOk);
    CHECK(steps.Lead(2, 1) && steps.Lead(10, 1));
    cluster.drop = [](const consensus::Message& m) { return m.to_store == StoreId(3); };
    for (int i = 0; i < 20; ++i) {
      CHECK(steps.Set(2, absl::StrCat("a", i), std::string(500, 'v')).outcome == Outcome::kOk);
      CHECK(steps.Set(10, absl::StrCat("z", i), std::string(500, 'v')).outcome == Outcome::kOk);
    }
    readers.holds = true;
    cluster.drop = nullptr;
    cluster.directory(1).SetHook([this](consensus::log::DiskOperation what, const std::string&) {
      if (what != consensus::log::DiskOperation::kRead) return absl::OkStatus();
      ++disk_reads;
      return read_status;
    });
    cluster.RunFor(3000);
  }
  TestClusterOptions Options() {
    TestClusterOptions options;
    options.store.log_cache_bytes = 4 << 10;
    options.readers = [this](int store) { return store == 1 ? &readers : nullptr; };
    return options;
  }

  int disk_reads = 0;
  absl::Status read_status;
  HeldReaders readers;
  TestCluster cluster{Options()};
  MergeSteps steps{&cluster};
};

TEST_F(StoreCatchUpTest, WritesGoOnWhileOneJobReadsWhatAMemberLacks) {
  EXPECT_EQ(steps.Set(2, "b", "new").outcome, Outcome::kOk);
  EXPECT_EQ(disk_reads, 0);
  EXPECT_EQ(readers.waiting(), 1u);
  readers.holds = false;
  EXPECT_TRUE(cluster.Converges(2) && cluster.Converges(10));
  EXPECT_GT(disk_reads, 0);
}

TEST_F(StoreCatchUpTest, AJobThatCannotReadStopsTheStore) {
  absl::Status failure;
  cluster.on_failure = [&failure](int, const absl::Status& status) { failure = status; };
  read_status = absl::InternalError("the disk is gone");
  readers.holds = false;
  cluster.RunUntil([&failure] { return !failure.ok(); });
  EXPECT_EQ(failure, read_status);
}

}  // namespace
}  // namespace rasputin::range
