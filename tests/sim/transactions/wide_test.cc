// Transactions over 200 ranges with slow syncs, beside other clients. The tests print their
// figures.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {
namespace {

using txn::v1::CommitRequest;
using txn::v1::CommitResponse;

constexpr int kRanges = 200;
constexpr RealTime kPatience = 10 * kSecond;

std::string KeyOf(int range) { return absl::StrCat("k", 1000 + range); }

void AddSet(int range, const std::string& value, CommitRequest* commit) {
  kv::v1::SetOperation* set = commit->add_operations()->mutable_set();
  set->set_key(KeyOf(range));
  set->set_value(value);
}

CommitRequest SetAll(const std::string& value) {
  CommitRequest commit;
  for (int range = 0; range < kRanges; ++range) AddSet(range, value, &commit);
  return commit;
}

CommitRequest GetAll() {
  CommitRequest commit;
  for (int range = 0; range < kRanges; ++range)
    commit.add_operations()->mutable_get()->set_key(KeyOf(range));
  return commit;
}

ClusterOptions WideOptions() {
  ClusterOptions options;
  options.front_ends = options.patient_connections = true;
  options.sample_interval = kSecond;
  return options;
}

// What became of one client's calls.
struct Tally {
  std::string Text() const {
    return absl::StrCat(succeeded, " succeeded, ", failed, " failed, the longest took ",
                        longest / kMillisecond, " ms");
  }

  int succeeded = 0;
  int failed = 0;
  RealTime longest = 0;
};

class Wide : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.Start();
    cluster_.RunFor(5 * kSecond);
    for (int range = 1; range < kRanges; ++range) {
      admin::v1::SplitRangeRequest split;
      split.set_split_key(KeyOf(range));
      ASSERT_EQ(Call(0, Rpc::kClusterSplitRange, split).message, "");
    }
    MachineSpeed slow;
    slow.sync_min = 20 * kMillisecond;
    for (int node = 0; node < cluster_.stores(); ++node) {
      ASSERT_EQ(Call(node, Rpc::kTxnCommit, GetAll()).message, "");
    }
    for (int node = 0; node < cluster_.stores(); ++node) cluster_.node(node).set_speed(slow);
  }

  void TearDown() override {
    EXPECT_EQ(cluster_.checkers().violation().value_or(Violation()).details, "");
  }

  Reply Call(int node, Rpc method, const google::protobuf::Message& request) {
    std::optional<Reply> reply;
    stage_.Call(
        method, request, [&reply](const Reply& got) { reply = got; }, kPatience, node);
    while (!reply && !stage_.Failed()) cluster_.RunFor(kMillisecond);
    return reply.value();
  }

  // Makes one call after the other, with a pause in between.
  template <typename Make>
  void Repeat(int node, Rpc method, Make make, RealTime pause, Tally* tally) {
    const auto replied = [=, this, began = stage_.now()](const Reply& reply) {
      ++(reply.ok() ? tally->succeeded : tally->failed);
      tally->longest = std::max(tally->longest, stage_.now() - began);
      stage_.After(pause, [=, this] { Repeat(node, method, make, pause, tally); });
    };
    stage_.Call(method, make(), replied, kPatience, node);
  }

  // Two clients commit pairs of the keys, and one reads the first key.
  void StartBystanders() {
    const auto pair = [this] {
      const auto first = static_cast<int>(stage_.random.Below(kRanges));
      CommitRequest commit;
      AddSet(first, "pair", &commit);
      AddSet((first + static_cast<int>(stage_.random.Between(1, kRanges - 1))) % kRanges, "pair",
             &commit);
      return commit;
    };
    const auto get = [] {
      kv::v1::GetRequest request;
      request.set_key(KeyOf(0));
      return request;
    };
    for (const int node : {1, 2}) Repeat(node, Rpc::kTxnCommit, pair, 0, &pairs_);
    Repeat(1, Rpc::kKvGet, get, 5 * kMillisecond, &gets_);
    cluster_.RunFor(200 * kMillisecond);
  }

  void RunAndPrint(RealTime length) {
    cluster_.RunFor(length);
    std::printf("wide: %s\npairs: %s\ngets: %s\n", wide_.Text().c_str(), pairs_.Text().c_str(),
                gets_.Text().c_str());
  }

  Stage stage_{WideOptions(), LoadOptions()};
  Cluster& cluster_ = stage_.cluster;
  Tally wide_;
  Tally pairs_;
  Tally gets_;
};

TEST_F(Wide, TransactionsCommitBesidePairsAndHoldUpReadersBriefly) {
  StartBystanders();
  Repeat(
      0, Rpc::kTxnCommit, [] { return SetAll("all"); }, 200 * kMillisecond, &wide_);
  RunAndPrint(5 * kSecond);
  EXPECT_GE(wide_.succeeded, 5);
  EXPECT_EQ(wide_.failed + pairs_.failed + gets_.failed, 0);
  EXPECT_LE(wide_.longest, 600 * kMillisecond);
  EXPECT_LE(gets_.longest, 500 * kMillisecond);
  EXPECT_LE(pairs_.longest, kSecond);
}

TEST_F(Wide, TransactionsOfAllNodesStarveNeitherEachOtherNorPairs) {
  StartBystanders();
  for (const int node : {0, 1, 2}) {
    Repeat(
        node, Rpc::kTxnCommit, [] { return SetAll("all"); }, 0, &wide_);
  }
  RunAndPrint(5 * kSecond);
  EXPECT_GE(wide_.succeeded, 10);
  EXPECT_GE(pairs_.succeeded, 12);
  EXPECT_EQ(wide_.failed + pairs_.failed + gets_.failed, 0);
  EXPECT_LE(std::max(wide_.longest, pairs_.longest), 4 * kSecond);
  EXPECT_LE(gets_.longest, 700 * kMillisecond);
}

TEST_F(Wide, ReadsThatNeedLocksEndBesidePairs) {
  StartBystanders();
  Repeat(0, Rpc::kTxnCommit, GetAll, 200 * kMillisecond, &wide_);
  RunAndPrint(3 * kSecond);
  EXPECT_GT(cluster_.node(0).front_desk()->counters().transactions.locked_reads, 0u);
  EXPECT_GE(wide_.succeeded, 2);
  EXPECT_EQ(wide_.failed + pairs_.failed, 0);
}

TEST_F(Wide, TransactionsMayReadMoreFromOneRangeThanItsShareButNotFromAll) {
  CommitRequest commit = GetAll();
  AddSet(0, "first", &commit);
  const auto store = [this](int range) {
    CommitRequest large;
    AddSet(range, std::string(4 << 20, 'v'), &large);
    ASSERT_EQ(Call(0, Rpc::kTxnCommit, large).message, "");
  };
  store(100);
  const RealTime began = stage_.now();
  const Reply reply = Call(0, Rpc::kTxnCommit, commit);
  ASSERT_EQ(reply.message, "");
  EXPECT_LE(stage_.now() - began, kSecond);
  EXPECT_EQ(Parse<CommitResponse>(reply.body).results(100).get().value().size(), 4u << 20);

  // The ranges that are asked together do not know of each other's values.
  store(101);
  for (const int range : {100, 101, 101})
    commit.add_operations()->mutable_get()->set_key(KeyOf(range));
  commit.mutable_operations(kRanges)->mutable_set()->set_value("second");
  std::optional<FrontAnswer> refusal;
  cluster_.node(0).Call(Rpc::kTxnCommit, absl::Cord(commit.SerializeAsString()), kPatience,
                        [&refusal](const FrontAnswer& answer) { refusal = answer; });
  cluster_.RunFor(2 * kSecond);
  EXPECT_EQ(refusal.value().result.code, absl::StatusCode::kInvalidArgument);
  kv::v1::GetRequest get;
  get.set_key(KeyOf(0));
  EXPECT_EQ(Parse<kv::v1::GetResponse>(Call(1, Rpc::kKvGet, get).body).value(), "first");
}

}  // namespace
}  // namespace rasputin::sim::transactions
