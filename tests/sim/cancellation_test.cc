// Lets the client of each kind of call leave after one turn, after two, and so on. Each time, the
// call must leave nothing half done and nothing behind, and must succeed when it is repeated.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/message.h"
#include "google/protobuf/text_format.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "server/front/rpc_table.h"
#include "tests/sim/cluster.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim {
namespace {

using absl::StatusCode;

// In the text, $n is the number of the round, $lease a client lease of that round, $range the range
// of the key "a" in `default`, and $large more bytes than an object has without pieces.
struct TextCall {
  Rpc rpc;
  std::string request;
};

struct CancelledCall {
  std::string name;
  std::vector<TextCall> before;
  TextCall call;
  std::vector<TextCall> after = {};
  StatusCode if_done = StatusCode::kOk;  // The repeated call may also end so.
};

class Cancellation : public testing::TestWithParam<CancelledCall> {
 protected:
  static constexpr int kNodes = 3;
  static constexpr int kTurnsMax = 64;

  Cancellation() {
    ClusterOptions options;
    options.front_ends = options.patient_connections = true;
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 4 << 20;
    options.sample_interval = kSecond;
    cluster_ = std::make_unique<Cluster>(options);
    cluster_->Start();
    cluster_->RunFor(5 * kSecond);
    Demand({Rpc::kClusterSplitRange, "split_key: 'm'"});
    Demand({Rpc::kCollectionCreateCollection,
            "name: 'log' type: COLLECTION_TYPE_LOG options { partitions: 4 }"});
    Demand({Rpc::kCollectionCreateCollection, "name: 'objects' type: COLLECTION_TYPE_OBJECT"});
    keyspace_ =
        Parse<admin::v1::CreateCollectionResponse>(
            Demand({Rpc::kCollectionCreateCollection, "name: 'etcd' type: COLLECTION_TYPE_ETCD"}))
            .collection()
            .id();
  }

  absl::Cord Encode(const TextCall& call) {
    const std::string method = absl::StrReplaceAll(server::PathOf(call.rpc) + 1, {{"/", "."}});
    const auto* type =
        google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(method)->input_type();
    const std::unique_ptr<google::protobuf::Message> request(
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
    const std::string text = absl::StrReplaceAll(call.request, {{"$n", absl::StrCat(round_)},
                                                                {"$lease", absl::StrCat(lease_)},
                                                                {"$range", absl::StrCat(range_)},
                                                                {"$large", large_}});
    CHECK(google::protobuf::TextFormat::ParseFromString(text, request.get())) << call.request;
    return absl::Cord(request->SerializeAsString());
  }

  server::CallResult Call(const TextCall& call, int turns = 0) {
    std::optional<FrontAnswer> answer;
    const auto answered = [&answer](FrontAnswer given) { answer = std::move(given); };
    cluster_->node(round_ % kNodes)
        .Call(call.rpc, Encode(call), 20 * kSecond, answered, nullptr, nullptr, keyspace_, turns);
    while (!answer.has_value()) cluster_->RunFor(kMillisecond);
    return answer->result;
  }

  absl::Cord Demand(const TextCall& call) {
    const server::CallResult result = Call(call);
    EXPECT_EQ(result.code, StatusCode::kOk) << server::PathOf(call.rpc) << ": " << result.message;
    return result.body;
  }

  // Returns false if the call was answered before its client could leave.
  bool RunRound(int turns) {
    ++round_;
    lease_ =
        Parse<lease::v1::GrantResponse>(Demand({Rpc::kLeaseGrant, "ttl_ms: 600000"})).lease_id();
    range_ = ListRanges().front().range_id();
    for (const TextCall& call : GetParam().before) Demand(call);
    server::CallResult result = Call(GetParam().call, turns);
    const bool has_left = result.message == "the client has left";
    cluster_->RunFor(kSecond);
    ExpectNothingHalfDone();
    if (!server::RowOf(GetParam().call.rpc).Has(server::RpcRow::kEndless)) {
      if (has_left) result = Call(GetParam().call);
      if (result.code != GetParam().if_done) {
        EXPECT_EQ(result.code, StatusCode::kOk) << result.message;
      }
    }
    for (const TextCall& call : GetParam().after) Demand(call);
    Call({Rpc::kLeaseRevoke, "lease_id: $lease"});
    return has_left;
  }

  std::vector<range::RangeDescriptor> ListRanges() {
    const auto listed = Parse<admin::v1::ListRangesResponse>(
        Demand({Rpc::kDirectoryListRanges, "collection: 'default'"}));
    std::vector<range::RangeDescriptor> ranges;
    for (const admin::v1::RangeRoute& route : listed.routes()) ranges.push_back(route.range());
    return ranges;
  }

  void ExpectNothingHalfDone() {
    const auto known = cluster_->KnownRanges();
    for (const range::RangeDescriptor& listed : ListRanges()) {
      const range::RangeDescriptor& real = known.at(range::RangeId(listed.range_id()));
      EXPECT_EQ(listed.end_key(), real.end_key());
      EXPECT_FALSE(real.has_frozen_by());
    }
    const auto all =
        Parse<admin::v1::ListCollectionsResponse>(Demand({Rpc::kCollectionListCollections, ""}));
    for (const type::v1::Collection& collection : all.collections()) {
      EXPECT_TRUE(collection.ready() && !collection.dropping()) << collection.name();
    }
    for (int node = 0; node < kNodes; ++node) {
      const server::FrontCounters& counters = cluster_->node(node).front_desk()->counters();
      EXPECT_EQ(counters.subscriptions.open + counters.subscriptions.watches, 0u);
      EXPECT_EQ(counters.logs.reads_open + counters.objects.stream_bytes, 0u);
    }
  }

  // Returns the fewest tasks of some seconds, which leaves out those of periodic work.
  uint64_t CountLastingTasks() {
    cluster_->RunFor(60 * kSecond);
    uint64_t fewest = UINT64_MAX;
    for (int look = 0; look < 100; ++look) {
      cluster_->RunFor(130 * kMillisecond);
      uint64_t tasks = 0;
      for (int node = 0; node < kNodes; ++node)
        tasks += cluster_->node(node).front_desk()->front().load().tasks;
      fewest = std::min(fewest, tasks);
    }
    return fewest;
  }

  std::unique_ptr<Cluster> cluster_;
  const std::string large_ = std::string(70'000, 'x');
  int round_ = 0;
  uint64_t keyspace_ = 0;
  uint64_t lease_ = 0;
  uint64_t range_ = 0;
};

TEST_P(Cancellation, LeavesNothingBehindAtAnyStep) {
  for (int node = 0; node < kNodes; ++node) RunRound(1);
  const uint64_t tasks = CountLastingTasks();
  int cancelled = 0;
  for (int turns = 1; turns <= kTurnsMax && !HasFailure(); ++turns) {
    SCOPED_TRACE(absl::StrCat("the client leaves after turn ", turns));
    // A call takes other steps at the leader of a range than elsewhere.
    const int before = cancelled;
    for (int node = 0; node < kNodes; ++node) cancelled += RunRound(turns) ? 1 : 0;
    if (cancelled == before) break;
  }
  EXPECT_GT(cancelled, 0);
  EXPECT_LE(CountLastingTasks(), tasks);
  EXPECT_FALSE(cluster_->checkers().violation().has_value());
}

std::vector<CancelledCall> CallsToCancel() {
  const TextCall create{Rpc::kCollectionCreateCollection, "name: 'c$n' type: COLLECTION_TYPE_KV"};
  const TextCall drop{Rpc::kCollectionDropCollection, "name: 'c$n'"};
  const TextCall split{Rpc::kClusterSplitRange, "split_key: 'g'"};
  const TextCall merge{Rpc::kClusterMergeRanges, "range_id: $range"};
  const std::string sets =
      "operations { set { key: 'a' value: '$n' } } operations { set { key: 'z' value: '$n' } }";
  const std::string stream = "collection: 'log' stream: 's$n' ";
  const TextCall produce{Rpc::kLogProduce, stream + "records { key: 'a' } records { key: 'b' }"};
  const TextCall append{Rpc::kLogAppend, stream + "records { value: 'v' }"};
  const std::string object = "collection: 'objects' name: 'o' ";
  const TextCall put{Rpc::kObjectPut, object + "data: '$large'"};
  const TextCall acquire{Rpc::kLockAcquire, "key: 'door' lease_id: $lease"};
  const TextCall etcd_put{Rpc::kEtcdPut, "key: 'k' value: '$n' prev_kv: true"};
  const TextCall etcd_grant{Rpc::kEtcdLeaseGrant, "TTL: 600 ID: $n"};
  const TextCall etcd_revoke{Rpc::kEtcdLeaseRevoke, "ID: $n"};
  return {
      {"Create", {}, create, {drop}, StatusCode::kAlreadyExists},
      {"Drop", {create}, drop, {}, StatusCode::kNotFound},
      {"Split", {}, split, {merge}},
      {"Merge", {split}, merge, {{Rpc::kClusterSplitRange, "split_key: 'm'"}}},
      {"Commit", {}, {Rpc::kTxnCommit, sets}},
      {"Batch", {}, {Rpc::kKvBatch, sets}},
      {"Scan", {{Rpc::kKvBatch, sets}}, {Rpc::kKvScan, "snapshot: true page_rows_max: 1"}},
      {"Snapshot", {}, {Rpc::kTxnSnapshot, "intervals {} hold_ms: 1000"}},
      {"ReadChanges", {}, {Rpc::kBackupReadChanges, "cursors { collection_id: 2 } hold_ms: 1000"}},
      {"ReportBackup", {}, {Rpc::kBackupReportBackup, "backup { name: 'b' }"}},
      {"Subscribe", {}, {Rpc::kChangeSubscribe, ""}},
      {"Watch", {}, {Rpc::kChangeWatch, "key: 'a' to_end: true"}},
      {"Acquire", {}, acquire},
      {"Revoke", {acquire}, {Rpc::kLeaseRevoke, "lease_id: $lease"}, {}, StatusCode::kNotFound},
      {"Produce", {}, produce},
      {"Poll", {produce}, {Rpc::kLogPoll, stream + "group: 'g' lease_id: $lease"}},
      {"Follow", {append}, {Rpc::kLogRead, stream + "follow: true"}},
      {"Trim", {append}, {Rpc::kLogTrim, stream + "before: 1"}},
      {"PutObject", {}, put},
      {"GetObject", {put}, {Rpc::kObjectGet, object}},
      {"EtcdPut", {}, etcd_put},
      {"EtcdLock", {etcd_grant}, {Rpc::kEtcdLock, "name: 'door' lease: $n"}, {etcd_revoke}},
      {"EtcdRevoke", {etcd_grant}, etcd_revoke, {}, StatusCode::kNotFound},
  };
}

INSTANTIATE_TEST_SUITE_P(Calls, Cancellation, testing::ValuesIn(CallsToCancel()),
                         [](const auto& call) { return call.param.name; });

}  // namespace
}  // namespace rasputin::sim
