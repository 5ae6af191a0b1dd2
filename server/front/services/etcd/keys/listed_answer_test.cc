// Drives large answers and bursts through real front ends that have very little memory for them.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "google/protobuf/text_format.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/admission/fair_queue.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

constexpr char kAllTestKeys[] = "key:'k' range_end:'l' ";

template <typename Message>
std::string Encoded(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message.SerializeAsString();
}

// A cluster with 200 keys of 80 KB in all. Their values differ in size and often tie in a sort.
class FilledKeyspace : public FakeCluster {
 public:
  explicit FilledKeyspace(uint64_t answers_bytes, uint64_t members = 0)
      : FakeCluster(4, OptionsWith(answers_bytes), members) {
    type::v1::CollectionOptions options;
    options.mutable_keyspace()->set_operations_max(1000);
    CreateKeyspace("k8s", options);
    for (int i = 0; i < 260; ++i) {
      const int number = i * 37 % 200;
      const std::string value(number % 9 * 100, static_cast<char>('a' + i % 3));
      const std::string put = absl::StrCat("key:'k", number, "' value:'", value, "'");
      EXPECT_TRUE(Ask(Rpc::kEtcdPut, Encoded<etcdserverpb::PutRequest>(put)).ok());
    }
  }

  FakeCall Ask(Rpc method, const std::string& request, uint64_t store = 2) {
    FakeCall call;
    Start(store, method, request, &call);
    RunUntilDone(call);
    return call;
  }
  void StartList(FakeCall* call, const std::string& options = "") {
    Start(2, Rpc::kEtcdRange, Encoded<etcdserverpb::RangeRequest>(kAllTestKeys + options), call,
          Duration::max());
  }
  void ReadOn(FakeCall* call) {
    call->takes_pages = true;
    TakeWaitingPage(call);
    RunUntilDone(*call);
  }
  uint64_t range() const { return RangeOf(api::KeyPrefix(keyspace))->range_id(); }

 private:
  static FrontOptions OptionsWith(uint64_t answers_bytes) {
    FrontOptions options;
    options.etcd_answers_bytes_max = answers_bytes;
    return options;
  }
};

class LargeAnswers : public testing::Test {
 protected:
  // Returns the call of the cramped cluster, whose answer must be that of a roomy one.
  FakeCall Compare(Rpc method, const std::string& request) {
    const FakeCall whole = roomy_.Ask(method, request);
    FakeCall parted = cramped_.Ask(method, request);
    EXPECT_TRUE(whole.ok() && parted.ok()) << whole.result->message << parted.result->message;
    EXPECT_LE(whole.part_sizes.size(), 1u);
    EXPECT_TRUE(whole.result->body == parted.result->body);
    return parted;
  }
  void CompareAllKindsOfRanges() {
    for (const char* order : {"NONE", "ASCEND", "DESCEND"}) {
      for (const char* target : {"KEY", "MOD", "VERSION", "VALUE"}) {
        for (const char* more :
             {"", "limit:90", "limit:900 keys_only:true", "limit:70 min_mod_revision:100"}) {
          const std::string text =
              absl::StrCat(kAllTestKeys, "sort_order:", order, " sort_target:", target, " ", more);
          SCOPED_TRACE(text);
          Compare(Rpc::kEtcdRange, Encoded<etcdserverpb::RangeRequest>(text));
        }
      }
    }
  }

  FilledKeyspace roomy_{512 << 20};
  FilledKeyspace cramped_{64 << 10};  // It keeps 2 KiB of an answer.
};

TEST_F(LargeAnswers, PartsAddUpToTheWholeRange) {
  const FakeCall all = Compare(Rpc::kEtcdRange, Encoded<etcdserverpb::RangeRequest>(kAllTestKeys));
  EXPECT_EQ(all.Body<etcdserverpb::RangeResponse>().kvs_size(), 200);
  ASSERT_GT(all.part_sizes.size(), 50u);
  EXPECT_LE(*std::max_element(all.part_sizes.begin(), all.part_sizes.end()), 3u << 10);
  CompareAllKindsOfRanges();
}

TEST_F(LargeAnswers, PartsAddUpToTheWholeTransaction) {
  const std::string list = absl::StrCat("success {request_range {", kAllTestKeys, "}} ");
  std::string gets;
  for (int i = 0; i < 300; ++i) absl::StrAppend(&gets, "success {request_range {key:'k", i, "'}} ");
  const std::string changes = absl::StrCat(
      list, "success {request_put {key:'k8' value:'new' prev_kv:true}} success {request_txn {",
      "success {request_delete_range {key:'k1' range_end:'k2' prev_kv:true}}", list, "}}", gets,
      "success {request_put {key:'k7' prev_kv:true}}", list);
  for (const std::string& text : {gets, list + gets + list, changes}) {
    EXPECT_GT(Compare(Rpc::kEtcdTxn, Encoded<etcdserverpb::TxnRequest>(text)).part_sizes.size(),
              9u);
  }
  const FakeCall deleted = Compare(
      Rpc::kEtcdDeleteRange,
      Encoded<etcdserverpb::DeleteRangeRequest>(absl::StrCat(kAllTestKeys, "prev_kv:true")));
  EXPECT_EQ(deleted.Body<etcdserverpb::DeleteRangeResponse>().prev_kvs_size(), 89);
}

TEST(LargeTransactions, ReadTheirRangesSideBySide) {
  FilledKeyspace cluster(512 << 20);
  std::string gets;
  for (int i = 0; i < 640; ++i) absl::StrAppend(&gets, "success {request_range {key:'k", i, "'}} ");
  int reads = 0;
  cluster.intercept = [&](StoreId, const range::Request& request) {
    // The first read decides the transaction.
    if (request.operation == kv::Operation::kKeyspaceRead && ++reads == 1) {
      cluster.stores_that_hold = {1, 2, 3, 4};
    }
    return std::optional<range::Response>();
  };
  FakeCall call;
  cluster.Start(2, Rpc::kEtcdTxn, Encoded<etcdserverpb::TxnRequest>(gets), &call);
  int rounds = 0;
  for (cluster.Settle(); !call.result.has_value() && rounds < 640; ++rounds) {
    cluster.Release(2);
    cluster.stores_that_hold.insert(2);
    cluster.Settle();
  }
  EXPECT_TRUE(call.ok());
  EXPECT_GE(rounds, 10);
  EXPECT_LE(rounds, 20);
}

TEST(WaitingAnswers, ABurstOfListsEndsWithoutRefusalsWhileSmallCallsPass) {
  FilledKeyspace cluster(64 << 10);
  std::vector<FakeCall> lists(150);
  for (FakeCall& list : lists) {
    list.takes_pages = false;
    cluster.StartList(&list, "limit:20");
  }
  cluster.Settle();
  size_t unread_bytes = 0;
  for (const FakeCall& list : lists) unread_bytes += list.joined_parts.size();
  EXPECT_LE(unread_bytes, 40u << 10);
  EXPECT_GT(lists.front().announced_bytes, 0u);
  EXPECT_EQ(lists.back().announced_bytes, 0u);
  EXPECT_TRUE(cluster.Ask(Rpc::kEtcdRange, Encoded<etcdserverpb::RangeRequest>("key:'k8'")).ok());
  cluster.Advance(std::chrono::seconds(30));
  for (FakeCall& list : lists) list.takes_pages = true;
  for (FakeCall& list : lists) {
    if (list.page_waits) cluster.TakeWaitingPage(&list);
  }
  for (FakeCall& list : lists) {
    cluster.RunUntilDone(list);
    EXPECT_EQ(list.Body<etcdserverpb::RangeResponse>().kvs_size(), 20);
  }
}

TEST(WaitingAnswers, AStalledSortGivesItsMemoryBack) {
  FilledKeyspace cluster(64 << 10);
  const std::string sorted = "sort_order:DESCEND sort_target:VALUE";
  std::vector<FakeCall> stalled(2);
  for (FakeCall& list : stalled) {
    list.takes_pages = false;
    cluster.StartList(&list, sorted);
  }
  cluster.Settle();
  FakeCall other;
  cluster.StartList(&other, sorted);
  cluster.Settle();
  EXPECT_FALSE(other.result.has_value());
  cluster.RunUntilDone(other);
  EXPECT_EQ(other.Body<etcdserverpb::RangeResponse>().kvs_size(), 200);
  cluster.ReadOn(&stalled[0]);
  EXPECT_TRUE(stalled[0].result->body == other.result->body);
}

TEST(WaitingAnswers, ASweepAtAnotherNodeSparesTheirRevisionForAMinute) {
  for (const int stalled_seconds : {0, 70}) {
    FilledKeyspace cluster(64 << 10);
    FakeCall list;
    list.takes_pages = false;
    cluster.StartList(&list);
    cluster.Settle();
    for (int i = 0; i < stalled_seconds; ++i) cluster.Advance(std::chrono::seconds(1));
    const auto deletion = Encoded<etcdserverpb::DeleteRangeRequest>(kAllTestKeys);
    ASSERT_TRUE(cluster.Ask(Rpc::kEtcdDeleteRange, deletion).ok());
    const auto compaction = Encoded<etcdserverpb::CompactionRequest>("revision:262 physical:true");
    ASSERT_TRUE(cluster.Ask(Rpc::kEtcdCompact, compaction, 1).ok());
    cluster.ReadOn(&list);
    EXPECT_EQ(list.result->message, stalled_seconds == 0 ? "" : "etcdserver: request timed out");
  }
}

TEST(WaitingWrites, LargeOnesGoInOrderWhileSmallOnesPass) {
  FilledKeyspace cluster(512 << 20);
  etcdserverpb::PutRequest put;
  put.set_key("large");
  put.set_value(std::string(1 << 20, 'x'));
  std::vector<FakeCall> puts(20);
  for (FakeCall& call : puts) cluster.Start(2, Rpc::kEtcdPut, put.SerializeAsString(), &call);
  const FakeCall small = cluster.Ask(Rpc::kEtcdPut, Encoded<etcdserverpb::PutRequest>("key:'s'"));
  int64_t last = 0;
  for (const FakeCall& call : puts) {
    cluster.RunUntilDone(call);
    const int64_t revision = call.Body<etcdserverpb::PutResponse>().header().revision();
    EXPECT_GT(revision, std::exchange(last, revision));
  }
  EXPECT_LT(small.Body<etcdserverpb::PutResponse>().header().revision(), last - 8);
}

TEST(WaitingWrites, OneAboveTheLimitOfTheQueueNeedsNoEmptyQueue) {
  FrontOptions options;
  options.fair.range_bytes_max = 5 << 20;
  FakeCluster cluster(1, options);
  type::v1::CollectionOptions limits;
  limits.mutable_keyspace()->set_request_bytes_max(10 << 20);
  cluster.CreateKeyspace("k8s", limits);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdPut, put).ok());
  cluster.stores_that_hold.insert(1);
  std::vector<FakeCall> calls(3);
  for (FakeCall& call : calls) {
    put.set_value(std::string(&call == &calls[1] ? 6 << 20 : 1, 'x'));
    cluster.Start(1, Rpc::kEtcdPut, put.SerializeAsString(), &call);
    cluster.Settle();
  }
  EXPECT_EQ(cluster.front(1).counters().refused[static_cast<size_t>(FairLimit::kRangeBytes)], 0u);
  cluster.Release(1);
  for (const FakeCall& call : calls) {
    cluster.RunUntilDone(call);
    EXPECT_TRUE(call.ok());
  }
}

TEST(WaitingWrites, OutlastABusyRangeButNotOneWithoutALeader) {
  FilledKeyspace cluster(512 << 20, /*members=*/3);
  const std::string put = Encoded<etcdserverpb::PutRequest>("key:'s'");
  Instant busy_until;
  cluster.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> response;
    if (request.operation == kv::Operation::kKeyspaceWrite && cluster.now.boot < busy_until) {
      response = range::Refuse(range::Outcome::kOverloaded, "the queue is full");
    }
    return response;
  };
  for (const uint64_t store : {1, 2, 4}) {
    SCOPED_TRACE(store);
    FakeCall crowded, slow, unled;
    busy_until = cluster.now.boot + std::chrono::seconds(20);
    cluster.Start(store, Rpc::kEtcdPut, put, &crowded, Duration::max());
    cluster.RunUntilDone(crowded);
    EXPECT_TRUE(crowded.ok()) << crowded.result->message;

    const uint64_t leader = cluster.Leader(cluster.range());
    cluster.stores_that_hold.insert(leader);
    cluster.Start(store, Rpc::kEtcdPut, put, &slow, Duration::max());
    for (int i = 0; i < 200; ++i) cluster.Advance(std::chrono::milliseconds(100));
    cluster.Release(leader);
    cluster.RunUntilDone(slow);
    EXPECT_EQ(slow.Body<etcdserverpb::PutResponse>().header().revision(),
              crowded.Body<etcdserverpb::PutResponse>().header().revision() + 1);

    cluster.SetLeader(cluster.range(), 0);
    const Instant began = cluster.now.boot;
    cluster.Start(store, Rpc::kEtcdPut, put, &unled, Duration::max());
    cluster.RunUntilDone(unled);
    EXPECT_EQ(unled.result->code, absl::StatusCode::kUnavailable);
    EXPECT_LE(cluster.now.boot - began, std::chrono::seconds(7));
    cluster.SetLeader(cluster.range(), leader);
  }
}

}  // namespace
}  // namespace rasputin::server
