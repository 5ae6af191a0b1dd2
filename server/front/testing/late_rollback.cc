// See late_rollback.h.

#include "server/front/testing/late_rollback.h"

#include <glog/logging.h>

#include <chrono>
#include <optional>

#include "api/route/full_key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using range::Outcome;

constexpr uint64_t kLeft = 2;

std::string Full(const std::string& key) { return api::FullKey(2, key); }

bool Serves(FakeCluster* cluster, uint64_t store, const std::string& key) {
  kv::v1::SetRequest set;
  set.set_key(key);
  set.set_value("v");
  return cluster->Call(store, Rpc::kKvSet, set).ok();
}

}  // namespace

std::string RollsBackLate() {
  FakeCluster cluster;
  const auto split_at = [&](const std::string& key) {
    admin::v1::SplitRangeRequest split;
    split.set_split_key(key);
    CHECK(cluster.Call(1, Rpc::kClusterSplitRange, split).ok());
    return cluster.RangeOf(Full(key))->range_id();
  };
  const uint64_t middle = split_at("m");
  cluster.SetLeader(middle, 2);
  CHECK(Serves(&cluster, 1, "a") && Serves(&cluster, 1, "z"));
  split_at("t");
  const auto execute = [&](const std::string& key, Operation operation, const auto& body) {
    range::Request request;
    request.range = RangeId(cluster.RangeOf(Full(key))->range_id());
    request.generation = range::Generation(cluster.RangeOf(Full(key))->generation());
    request.operation = operation;
    request.first_key = Full(key);
    request.body = absl::Cord(body.SerializeAsString());
    range::Response response;
    for (uint64_t store = 1; store <= 3; ++store) {
      response = cluster.Execute(StoreId(store), request);
      if (response.outcome != Outcome::kNotLeader) break;
    }
    CHECK(response.outcome == Outcome::kOk) << response.message;
    return std::string(response.body);
  };
  const auto begin_and_freeze = [&](const std::string& key) {
    storage::v1::MergeBegin begin;
    *begin.mutable_right() = *cluster.RangeOf(Full(key));
    execute("a", Operation::kMergeBegin, begin);
    storage::v1::FreezeRange freeze;
    freeze.set_left_range_id(kLeft);
    for (uint64_t store = 1; store <= 3; ++store) freeze.add_store_ids(store);
    return execute(key, Operation::kFreeze, freeze);
  };
  bool overtaken = false;
  cluster.intercept = [&](StoreId,
                          const range::Request& request) -> std::optional<range::Response> {
    if (overtaken) return std::nullopt;
    if (request.operation == Operation::kMergeBegin) {
      range::Response lost;
      lost.outcome = Outcome::kOutcomeUnknown;
      return lost;
    }
    if (request.operation != Operation::kMergeAbandon) return std::nullopt;
    overtaken = true;
    storage::v1::MergeRanges merge;
    CHECK(merge.mutable_frozen()->ParseFromString(begin_and_freeze("m")));
    execute("a", Operation::kMerge, merge);
    begin_and_freeze("t");
    return std::nullopt;
  };
  FakeCall call;
  admin::v1::MergeRangesRequest request;
  request.set_range_id(middle);
  cluster.Start(3, Rpc::kClusterMergeRanges, request.SerializeAsString(), &call);
  for (int i = 0; i < 600; ++i) cluster.Advance(std::chrono::milliseconds(100));
  CHECK(overtaken);
  CHECK_EQ(cluster.RangeCount(), 3u);
  if (!Serves(&cluster, 3, "a") || !Serves(&cluster, 3, "z"))
    return "Liveness: a range stays frozen for good";
  const bool unfinished =
      cluster.RangeOf(Full("a"))->has_merge() || cluster.RangeOf(Full("z"))->has_frozen_by();
  return unfinished ? "Convergence: a merge is neither carried out nor given up" : "";
}

}  // namespace rasputin::server
