// See stale_reads.h.

#include "server/front/access/stale_reads.h"

#include <algorithm>
#include <string>

#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"
#include "etcd/rpc.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/access/request_check.h"
#include "server/front/services/keys/pipeline_message.h"

namespace rasputin::server {
namespace {

// Every occurrence of a field counts, so it does not matter which one the front end takes.
template <typename Request>
bool AsksForOldState(absl::string_view message, int64_t now_seconds) {
  api::FlatFields fields(message);
  while (fields.Next()) {
    if (fields.number() == 0) continue;
    if constexpr (requires { Request::kStalenessMaxMsFieldNumber; }) {
      if (fields.tag() == api::NumberTag(Request::kStalenessMaxMsFieldNumber)) return true;
    }
    if (fields.tag() != api::NumberTag(Request::kAtFieldNumber)) continue;
    const auto at_seconds = static_cast<int64_t>((fields.number() >> 16) / 1000);
    if (at_seconds < now_seconds - kStaleReadSeconds) return true;
  }
  return !fields.ok();
}

bool ReadsOldState(const etcdserverpb::RangeRequest& range) { return range.serializable(); }

bool ReadsOldState(const etcdserverpb::TxnRequest& txn) {
  const auto is_stale = [](const etcdserverpb::RequestOp& operation) {
    return ReadsOldState(operation.request_range());
  };
  return txn.success_size() + txn.failure_size() > 0 &&
         std::all_of(txn.success().begin(), txn.success().end(), is_stale) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), is_stale);
}

// A watch that begins now gets only events that a quorum has yet to commit.
bool ReadsOldState(const etcdserverpb::WatchRequest& watch) {
  return watch.create_request().start_revision() != 0;
}

template <typename Request>
bool AsksKeyspaceForOldState(const absl::Cord& bytes) {
  Request request;
  return !request.ParseFromString(std::string(bytes)) || ReadsOldState(request);
}

// A call belongs here if the front end can serve it with reads that have RangeCall::any_replica
// alone. Subscriptions, snapshots and the other reads of logs and objects begin at the leader.
bool IsStaleRead(Rpc rpc, int64_t now_seconds, absl::Cord* request) {
  switch (rpc) {
    case Rpc::kKvGet:
      return AsksForOldState<kv::v1::GetRequest>(request->Flatten(), now_seconds);
    case Rpc::kKvScan:
      return AsksForOldState<kv::v1::ScanRequest>(request->Flatten(), now_seconds);
    case Rpc::kKvBatch:
      return AsksForOldState<kv::v1::BatchRequest>(request->Flatten(), now_seconds);
    case Rpc::kLogRead:
      return AsksForOldState<log::v1::ReadRequest>(request->Flatten(), now_seconds);
    case Rpc::kLogDescribe:
      return AsksForOldState<log::v1::DescribeRequest>(request->Flatten(), now_seconds);
    case Rpc::kObjectGet:
      return AsksForOldState<object::v1::GetRequest>(request->Flatten(), now_seconds);
    case Rpc::kObjectStat:
      return AsksForOldState<object::v1::StatRequest>(request->Flatten(), now_seconds);
    case Rpc::kObjectList:
      return AsksForOldState<object::v1::ListRequest>(request->Flatten(), now_seconds);
    case Rpc::kTimeseriesQuery:
      return AsksForOldState<timeseries::v1::QueryRequest>(request->Flatten(), now_seconds);
    case Rpc::kTimeseriesScan:
      return AsksForOldState<timeseries::v1::ScanRequest>(request->Flatten(), now_seconds);
    case Rpc::kEtcdRange:
    case Rpc::kEtcdRangeStream:
      return AsksKeyspaceForOldState<etcdserverpb::RangeRequest>(*request);
    case Rpc::kEtcdTxn:
      return AsksKeyspaceForOldState<etcdserverpb::TxnRequest>(*request);
    case Rpc::kEtcdWatch:
      return AsksKeyspaceForOldState<etcdserverpb::WatchRequest>(*request);
    case Rpc::kEtcdHash:
    case Rpc::kEtcdHashKV:
    case Rpc::kEtcdSnapshot:
      return true;
    default:
      return false;
  }
}

absl::Status StaleReadVerdict(bool is_stale) {
  if (!is_stale) return absl::OkStatus();
  return absl::UnavailableError(
      "this node has not confirmed its copy of the rights with the meta range within the last "
      "minute, so it serves no stale read; not executed, ask another node or read the newest "
      "state");
}

}  // namespace

absl::Status RefuseStaleReads(Rpc rpc, int64_t now_seconds, absl::Cord* request,
                              absl::Cord* results) {
  if (rpc != Rpc::kKvPipeline) return StaleReadVerdict(IsStaleRead(rpc, now_seconds, request));
  return FilterPipeline(request, results, [now_seconds](const PipelineEntry& entry) {
    return StaleReadVerdict(entry.kind == PipelineKind::kGet &&
                            AsksForOldState<kv::v1::GetRequest>(entry.request, now_seconds));
  });
}

}  // namespace rasputin::server
