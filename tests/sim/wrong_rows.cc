// See wrong_rows.h.

#include "tests/sim/wrong_rows.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/format/key.h"
#include "rasputin/storage/v1/repair.pb.h"

namespace rasputin::sim {
namespace {

constexpr uint8_t kUnusedRowKind = 0xf0;

}  // namespace

void WrongRows::Run(RealTime until) {
  for (int number = 0; number < cluster_->stores(); ++number) {
    Node& node = cluster_->node(number);
    if (!node.alive()) continue;
    if (cluster_->scheduler().now() < until && random_.Chance(0.1)) WriteRow(&node);
    SettleDisputes(&node);
  }
  cluster_->scheduler().After(kSecond, "wrong rows", 0, [this, until] { Run(until); });
}

void WrongRows::WriteRow(Node* node) {
  const std::vector<range::ReplicaStatus> replicas = node->ListReplicas();
  if (replicas.empty()) return;
  const uint64_t range = replicas[random_.Below(replicas.size())].descriptor.range_id();
  kv::EngineBatch batch;
  batch.Put(kv::RangeRowKey(range, kUnusedRowKind), absl::StrCat(random_.Next()));
  node->mutable_engine()->Write(batch).IgnoreError();
}

void WrongRows::SettleDisputes(Node* node) {
  const consensus::ClockReading now = node->clock()->At(cluster_->scheduler().now());
  for (const uint64_t id : node->store()->TakeCensus(now).disputed_range_ids) {
    range::Request request;
    request.range = range::RangeId(id);
    const range::RangeDescriptor range =
        node->store()->DescribeReplica(now, request.range)->descriptor;
    storage::v1::ComparisonRead read;
    read.set_run_id(random_.Next() | 1);
    read.set_trusted_store_id(
        range.replicas(static_cast<int>(random_.Below(range.replicas_size()))).store_id());
    request.generation = range::Generation(range.generation());
    request.operation = kv::Operation::kComparisonRead;
    request.body = read.SerializeAsString();
    node->Submit(std::move(request), kSecond, [](const range::Response&) {});
  }
}

}  // namespace rasputin::sim
