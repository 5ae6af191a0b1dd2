// Clients that take simulated hours, with the default durations. The tests print their figures.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/format/key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

namespace {

constexpr RealTime kMinute = 60 * kSecond;
constexpr int kCommitsInAMinute = 12;  // Each writes one value in each of two ranges.
constexpr uint64_t kValueBytes = 2000;
constexpr uint64_t kBytesInAMinute = (kValueBytes + 50) * 2 * kCommitsInAMinute;  // With headers.
// The buffers are made so small that this load fills them within minutes.
constexpr uint64_t kBufferBytes = 128 << 10;
constexpr uint64_t kDiskBytes = 1 << 30;

ClusterOptions SmallBuffers() {
  ClusterOptions options;
  options.front_ends = options.patient_connections = true;
  options.sample_interval = kMinute;
  options.store.log_segment_bytes = options.store.log_reserve_bytes = kBufferBytes;
  options.store.flush_bytes = options.store.log_retain_bytes = kBufferBytes;
  options.store.log_live_bytes_max = 4 * kBufferBytes;
  options.store.changes.ring_bytes = options.store.changes.catch_up_bytes = kBufferBytes;
  options.front.subscriptions.shared_bytes = kBufferBytes;
  options.front.subscriptions.response_bytes = 2 * kValueBytes;
  return options;
}

class Hours : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.Start();
    cluster_.RunFor(5 * kSecond);
    for (int i = 0; i < cluster_.stores(); ++i)
      cluster_.node(i).directory()->SetCapacity(kDiskBytes);
    admin::v1::SplitRangeRequest split;
    split.set_split_key("b");
    ASSERT_TRUE(Call(Rpc::kClusterSplitRange, split).ok());
    Work(1);
  }

  void TearDown() override {
    Print("at the end");
    EXPECT_LE(memory_peak_, 4 * kBufferBytes);
    EXPECT_LE(log_peak_, 12 * kBufferBytes);
    EXPECT_EQ(cluster_.checkers().violation().value_or(Violation()).details, "");
  }

  Reply Call(Rpc method, const google::protobuf::Message& request) {
    std::optional<Reply> reply;
    stage_.Call(
        method, request, [&reply](const Reply& got) { reply = got; }, 5 * kSecond);
    while (!reply && !cluster_.checkers().violation()) cluster_.RunFor(kMillisecond);
    return reply.value();
  }

  void Work(int minutes) {
    for (int i = 0; i < minutes * kCommitsInAMinute; ++i) {
      txn::v1::CommitRequest commit;
      for (const char* group : {"a", "b"}) {
        kv::v1::SetOperation* set = commit.add_operations()->mutable_set();
        set->set_key(absl::StrCat(group, i % 4));
        set->set_value(std::string(kValueBytes, 'v'));
      }
      ASSERT_EQ(Call(Rpc::kTxnCommit, commit).message, "");
      cluster_.RunFor(kMinute / kCommitsInAMinute);
      if (i % 4 == 3) Measure();
    }
  }

  void Measure() {
    history_ = 0;
    for (int i = 0; i < cluster_.stores(); ++i) {
      Node& node = cluster_.node(i);
      const range::ChangeCounters changes = node.store()->counters().changes;
      memory_peak_ = std::max(memory_peak_, changes.ring_bytes + changes.catch_up_bytes +
                                                node.front_desk()->counters().subscriptions.bytes);
      log_peak_ = std::max(log_peak_, kDiskBytes - node.directory()->FreeBytes().value());
      history_ =
          std::max(history_, node.engine().ApproximateBytes(std::string(1, kv::kHistorySpace),
                                                            std::string(1, kv::kHistorySpace + 1)));
    }
    history_peak_ = std::max(history_peak_, history_);
  }

  void Print(const std::string& event) {
    const std::string line = absl::StrCat(
        "minute ", stage_.now() / kMinute, ": ", event, "\n  history ", history_ / 1000,
        " kB; peaks of a node: history ", history_peak_ / 1000, " kB, log ", log_peak_ / 1000,
        " kB, changes in memory ", memory_peak_ / 1000, " kB");
    std::printf("%s\n", line.c_str());
  }

  // Continues at the last mark. A slow subscriber takes one response for each `resumed`.
  void Subscribe(int node, bool slow) {
    change::v1::SubscribeRequest request;
    request.set_after(mark_);
    stream_ = std::make_shared<FrontStream>();
    stream_->page = [this, slow](const absl::Cord& bytes) {
      const auto page = Parse<change::v1::SubscribeResponse>(bytes);
      mark_ = page.complete_to();
      changes_ += page.changes_size();
      return !slow;
    };
    ended_ = {};
    const auto ended = [this](FrontAnswer answer) {
      ended_ = stage_.ReplyOf(std::move(answer));
      Print(ended_.message);
    };
    cluster_.node(node).Call(Rpc::kChangeSubscribe, absl::Cord(request.SerializeAsString()),
                             1000 * kMinute, ended, nullptr, stream_);
    cluster_.RunFor(kSecond);
  }

  Stage stage_{SmallBuffers(), LoadOptions()};
  Cluster& cluster_ = stage_.cluster;
  uint64_t history_ = 0;
  uint64_t history_peak_ = 0;
  uint64_t memory_peak_ = 0;
  uint64_t log_peak_ = 0;
  std::shared_ptr<FrontStream> stream_;
  uint64_t mark_ = 0;
  int changes_ = 0;
  Reply ended_;
};

TEST_F(Hours, ASubscriberResumesAfterNineMinutesButNotAfterAnHour) {
  Subscribe(0, /*slow=*/false);
  Work(15);
  stream_->cancelled = true;
  Work(9);
  Subscribe(1, /*slow=*/false);
  EXPECT_EQ(changes_, 24 * 2 * kCommitsInAMinute);
  Print("the subscriber was away for nine minutes, has caught up, and leaves again");
  stream_->cancelled = true;
  Work(60);
  EXPECT_EQ(history_, 0u);
  Subscribe(2, /*slow=*/false);
  EXPECT_EQ(ended_.reason, v1::ERROR_REASON_HISTORY_GONE);
  EXPECT_TRUE(absl::StrContains(ended_.message, "new snapshot"));
  EXPECT_LE(history_peak_, 24 * kBytesInAMinute);
}

TEST_F(Hours, ASubscriberThatIsSlowForEverIsToldSoAndKeepsNoHistory) {
  Subscribe(0, /*slow=*/true);
  for (int minute = 0; minute < 60; ++minute) {
    Work(1);
    stream_->resumed = true;
    EXPECT_TRUE(minute > 8 || ended_.ok());
  }
  EXPECT_GT(changes_, 0);
  EXPECT_EQ(ended_.reason, v1::ERROR_REASON_HISTORY_GONE);
  EXPECT_TRUE(absl::StrContains(ended_.message, "slow"));
  EXPECT_EQ(history_, 0u);
  EXPECT_LE(history_peak_, 25 * kBytesInAMinute);
}

TEST_F(Hours, ASnapshotLastsAnHourAndItsHistoryGoesAfterwards) {
  txn::v1::SnapshotRequest snapshot;
  snapshot.add_intervals();
  snapshot.set_at(
      Parse<txn::v1::SnapshotResponse>(Call(Rpc::kTxnSnapshot, snapshot).body).version());
  snapshot.set_hold_ms(90'000);
  kv::v1::ScanRequest scan;
  scan.set_at(snapshot.at());
  const Reply first = Call(Rpc::kKvScan, scan);
  ASSERT_EQ(first.pages.size(), 2u);
  for (int minute = 0; minute < 60; ++minute) {
    ASSERT_EQ(Call(Rpc::kTxnSnapshot, snapshot).message, "");
    Work(1);
    ASSERT_TRUE(Call(Rpc::kKvScan, scan).pages == first.pages) << "in minute " << minute;
  }
  Print("the snapshot still gives the same bytes, and is no longer prolonged");
  Work(5);
  const Reply late = Call(Rpc::kKvScan, scan);
  Print(late.message);
  EXPECT_EQ(late.reason, v1::ERROR_REASON_HISTORY_GONE);
  EXPECT_EQ(history_, 0u);
  EXPECT_LE(history_peak_, 63 * kBytesInAMinute);
}

}  // namespace

}  // namespace rasputin::sim::transactions
