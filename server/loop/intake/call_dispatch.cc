// Implements call_dispatch.h with a table of gRPC method paths.

#include "server/loop/intake/call_dispatch.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "google/rpc/status.pb.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/access/authenticator.h"
#include "server/front/access/request_check.h"
#include "server/front/calls/strict_request.h"
#include "server/front/ports/history_name.h"
#include "server/os/clock/clock.h"
#include "server/os/flags/text.h"
#include "server/telemetry/metrics/front_metrics.h"
#include "server/telemetry/metrics/request_metrics.h"

namespace rasputin::server {
namespace {

// An overloaded node advises clients to wait this long. It must be less than a second.
constexpr std::chrono::milliseconds kRetryAfter(100);
// So many renewals of client leases are taken beyond the limits for calls [T-61].
constexpr uint64_t kSpareRenewals = 4096;
constexpr uint64_t kRenewalBytesMax = 64;

struct FrontMethod {
  const char* path;
  Method method;
};

constexpr FrontMethod kFrontMethods[] = {
    {"/rasputin.kv.v1.KvService/Get", Method::kGet},
    {"/rasputin.kv.v1.KvService/Set", Method::kSet},
    {"/rasputin.kv.v1.KvService/Cas", Method::kCas},
    {"/rasputin.kv.v1.KvService/Delete", Method::kDelete},
    {"/rasputin.kv.v1.KvService/Scan", Method::kScan},
    {"/rasputin.kv.v1.KvService/Batch", Method::kBatch},
    {"/rasputin.kv.v1.KvService/Pipeline", Method::kPipeline},
    {"/rasputin.txn.v1.TxnService/Commit", Method::kCommit},
    {"/rasputin.txn.v1.TxnService/AwaitTurn", Method::kAwaitTurn},
    {"/rasputin.txn.v1.TxnService/Snapshot", Method::kSnapshot},
    {"/rasputin.change.v1.ChangeService/Subscribe", Method::kSubscribe},
    {"/rasputin.change.v1.ChangeService/Watch", Method::kWatch},
    {"/rasputin.lease.v1.LeaseService/Grant", Method::kGrantClientLease},
    {"/rasputin.lease.v1.LeaseService/KeepAlive", Method::kKeepClientLeaseAlive},
    {"/rasputin.lease.v1.LeaseService/Revoke", Method::kRevokeClientLease},
    {"/rasputin.lease.v1.LeaseService/Get", Method::kGetClientLease},
    {"/rasputin.lease.v1.LeaseService/List", Method::kListClientLeases},
    {"/rasputin.lock.v1.LockService/Acquire", Method::kLockAcquire},
    {"/rasputin.lock.v1.LockService/Release", Method::kLockRelease},
    {"/rasputin.log.v1.LogService/Produce", Method::kLogProduce},
    {"/rasputin.log.v1.LogService/Poll", Method::kLogPoll},
    {"/rasputin.log.v1.LogService/Append", Method::kLogAppend},
    {"/rasputin.log.v1.LogService/Read", Method::kLogRead},
    {"/rasputin.log.v1.LogService/Trim", Method::kLogTrim},
    {"/rasputin.log.v1.LogService/Describe", Method::kLogDescribe},
    {"/rasputin.log.v1.LogService/List", Method::kLogList},
    {"/rasputin.log.v1.LogService/SetPosition", Method::kLogSetPosition},
    {"/rasputin.log.v1.LogService/Join", Method::kLogJoin},
    {"/rasputin.log.v1.LogService/Claim", Method::kLogClaim},
    {"/rasputin.log.v1.LogService/Release", Method::kLogRelease},
    {"/rasputin.object.v1.ObjectService/Put", Method::kObjectPut},
    {"/rasputin.object.v1.ObjectService/Get", Method::kObjectGet},
    {"/rasputin.object.v1.ObjectService/Stat", Method::kObjectStat},
    {"/rasputin.object.v1.ObjectService/Delete", Method::kObjectDelete},
    {"/rasputin.object.v1.ObjectService/List", Method::kObjectList},
    {"/rasputin.object.v1.ObjectService/BeginUpload", Method::kObjectBeginUpload},
    {"/rasputin.object.v1.ObjectService/PutPiece", Method::kObjectPutPiece},
    {"/rasputin.object.v1.ObjectService/ProlongUpload", Method::kObjectProlongUpload},
    {"/rasputin.object.v1.ObjectService/Publish", Method::kObjectPublish},
    {"/rasputin.object.v1.ObjectService/AbortUpload", Method::kObjectAbortUpload},
    {"/rasputin.timeseries.v1.TimeseriesService/Record", Method::kTimeseriesRecord},
    {"/rasputin.timeseries.v1.TimeseriesService/Query", Method::kTimeseriesQuery},
    {"/rasputin.timeseries.v1.TimeseriesService/Scan", Method::kTimeseriesScan},
    {"/rasputin.timeseries.v1.TimeseriesService/ListMetrics", Method::kTimeseriesListMetrics},
    {"/rasputin.timeseries.v1.TimeseriesService/DeleteSeries", Method::kTimeseriesDeleteSeries},
    {"/opentelemetry.proto.collector.metrics.v1.MetricsService/Export", Method::kOtlpExport},
    {"/prometheus.RemoteStorage/Write", Method::kPrometheusWrite},
    {"/prometheus.RemoteStorage/Read", Method::kPrometheusRead},
    {"/rasputin.admin.v1.CollectionService/CreateCollection", Method::kCreateCollection},
    {"/rasputin.admin.v1.CollectionService/GetCollection", Method::kGetCollection},
    {"/rasputin.admin.v1.CollectionService/ListCollections", Method::kListCollections},
    {"/rasputin.admin.v1.CollectionService/UpdateCollection", Method::kUpdateCollection},
    {"/rasputin.admin.v1.CollectionService/DropCollection", Method::kDropCollection},
    {"/rasputin.admin.v1.CollectionService/ListHolds", Method::kListHolds},
    {"/rasputin.admin.v1.CollectionService/EndHolds", Method::kEndHolds},
    {"/rasputin.admin.v1.DirectoryService/LookupRange", Method::kLookupRange},
    {"/rasputin.admin.v1.DirectoryService/ListRanges", Method::kListRanges},
    {"/rasputin.admin.v1.DirectoryService/FollowRanges", Method::kFollowRanges},
    {"/rasputin.admin.v1.ClusterService/GetStatus", Method::kGetStatus},
    {"/rasputin.admin.v1.ClusterService/ListStores", Method::kListStores},
    {"/rasputin.admin.v1.ClusterService/DescribeRange", Method::kDescribeRange},
    {"/rasputin.admin.v1.ClusterService/SplitRange", Method::kSplitRange},
    {"/rasputin.admin.v1.ClusterService/MergeRanges", Method::kMergeRanges},
    {"/rasputin.admin.v1.ClusterService/ListLoads", Method::kListLoads},
    {"/rasputin.admin.v1.ClusterService/FinishUpgrade", Method::kFinishUpgrade},
    {"/rasputin.admin.v1.ClusterService/HoldUpgrade", Method::kHoldUpgrade},
    {"/rasputin.admin.v1.ClusterService/VerifyRange", Method::kVerifyRange},
    {"/rasputin.admin.v1.ClusterService/TransferLease", Method::kTransferLease},
    {"/rasputin.admin.v1.ClusterService/ChangeReplicas", Method::kChangeReplicas},
    {"/rasputin.admin.v1.ClusterService/DecommissionStore", Method::kDecommissionStore},
    {"/rasputin.admin.v1.ClusterService/GetPlan", Method::kGetPlan},
    {"/rasputin.admin.v1.ClusterService/SetPlacement", Method::kSetPlacement},
    {"/rasputin.admin.v1.ClusterService/DrainStore", Method::kDrainStore},
    {"/rasputin.auth.v1.AuthService/PutRole", Method::kPutRole},
    {"/rasputin.auth.v1.AuthService/DeleteRole", Method::kDeleteRole},
    {"/rasputin.auth.v1.AuthService/ListRoles", Method::kListRoles},
    {"/rasputin.auth.v1.AuthService/PutUser", Method::kPutUser},
    {"/rasputin.auth.v1.AuthService/DeleteUser", Method::kDeleteUser},
    {"/rasputin.auth.v1.AuthService/ListUsers", Method::kListUsers},
    {"/rasputin.auth.v1.AuthService/CreateToken", Method::kCreateToken},
    {"/rasputin.auth.v1.AuthService/DeleteToken", Method::kDeleteToken},
    {"/rasputin.auth.v1.AuthService/ListTokens", Method::kListTokens},
    {"/rasputin.auth.v1.AuthService/RefuseCertificate", Method::kRefuseCertificate},
    {"/rasputin.auth.v1.AuthService/ListRefusedCertificates", Method::kListRefusedCertificates},
    {"/rasputin.keyspace.v1.KeyspaceService/Describe", Method::kKeyspaceDescribe},
    {"/rasputin.keyspace.v1.KeyspaceService/Dump", Method::kKeyspaceDump},
    {"/rasputin.keyspace.v1.KeyspaceService/ListChanges", Method::kKeyspaceListChanges},
    {"/rasputin.keyspace.v1.KeyspaceService/Load", Method::kKeyspaceLoad},
    {"/rasputin.keyspace.v1.KeyspaceService/DeletePrefix", Method::kKeyspaceDeletePrefix},
    {"/etcdserverpb.KV/Range", Method::kEtcdRange},
    {"/etcdserverpb.KV/RangeStream", Method::kEtcdRangeStream},
    {"/etcdserverpb.KV/Put", Method::kEtcdPut},
    {"/etcdserverpb.KV/DeleteRange", Method::kEtcdDeleteRange},
    {"/etcdserverpb.KV/Txn", Method::kEtcdTxn},
    {"/etcdserverpb.KV/Compact", Method::kEtcdCompact},
    {"/etcdserverpb.Watch/Watch", Method::kEtcdWatch},
    {"/etcdserverpb.Lease/LeaseGrant", Method::kEtcdLeaseGrant},
    {"/etcdserverpb.Lease/LeaseRevoke", Method::kEtcdLeaseRevoke},
    {"/etcdserverpb.Lease/LeaseKeepAlive", Method::kEtcdLeaseKeepAlive},
    {"/etcdserverpb.Lease/LeaseTimeToLive", Method::kEtcdLeaseTimeToLive},
    {"/etcdserverpb.Lease/LeaseLeases", Method::kEtcdLeaseLeases},
    {"/etcdserverpb.Cluster/MemberList", Method::kEtcdMemberList},
    {"/etcdserverpb.Maintenance/Status", Method::kEtcdStatus},
    {"/etcdserverpb.Maintenance/Alarm", Method::kEtcdAlarm},
    {"/etcdserverpb.Maintenance/Defragment", Method::kEtcdDefragment},
    {"/v3lockpb.Lock/Lock", Method::kEtcdLock},
    {"/v3lockpb.Lock/Unlock", Method::kEtcdUnlock},
    {"/v3electionpb.Election/Campaign", Method::kEtcdCampaign},
    {"/v3electionpb.Election/Proclaim", Method::kEtcdProclaim},
    {"/v3electionpb.Election/Leader", Method::kEtcdLeader},
    {"/v3electionpb.Election/Observe", Method::kEtcdObserve},
    {"/v3electionpb.Election/Resign", Method::kEtcdResign},
};

CallResult Answer(const google::protobuf::MessageLite& message) {
  CallResult result;
  result.body = absl::Cord(message.SerializeAsString());
  return result;
}

CallResult Refuse(absl::StatusCode code, rasputin::v1::ErrorReason reason, std::string message,
                  std::chrono::milliseconds retry_after = {}) {
  CallResult result;
  result.code = code;
  result.message = std::move(message);
  rasputin::v1::ErrorDetail detail;
  detail.set_reason(reason);
  if (retry_after.count() > 0) {
    detail.mutable_retry_after()->set_nanos(static_cast<int32_t>(retry_after.count() * 1'000'000));
  }
  google::rpc::Status status;
  status.set_code(static_cast<int>(result.code));
  status.set_message(ToUtf8(result.message));  // A path in it may be invalid UTF-8.
  CHECK(status.add_details()->PackFrom(detail));
  result.details = status.SerializeAsString();
  return result;
}

// This refusal makes a client try the other nodes that it knows.
CallResult NoMember(const std::string& text) {
  return Refuse(absl::StatusCode::kFailedPrecondition, rasputin::v1::ERROR_REASON_NOT_INITIALIZED,
                text);
}

CallResult Starting(const std::string& lost) {
  return Refuse(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_NOT_LEADER,
                lost.empty() ? "the node is starting: its store is being recovered; retry, or ask "
                               "another node"
                             : lost);
}

// Returns a refusal unless the bytes are a valid InitRequest.
std::optional<CallResult> RefuseInit(const absl::Cord& bytes) {
  admin::v1::InitRequest request;
  const absl::Status parsed = ParseRequest(std::string(bytes), &request);
  if (parsed.ok()) return std::nullopt;
  return Refuse(absl::StatusCode::kInvalidArgument, rasputin::v1::ERROR_REASON_INVALID_ARGUMENT,
                std::string(parsed.message()));
}

CallResult WhoAmI(const absl::Cord& bytes, const Principal& principal) {
  auth::v1::WhoAmIRequest request;
  const absl::Status parsed = ParseRequest(std::string(bytes), &request);
  if (!parsed.ok()) return ToRefusal(parsed);
  CallResult result;
  result.body = principal.Describe();
  return result;
}

CallResult TooBusy() {
  return Refuse(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_OVERLOADED,
                "too much slow work waits at this node; nothing was begun, try again");
}

// Returns as how many calls a dispatched call counts. Of a pipeline only stand-ins are dispatched.
uint64_t WeightOf(const ServerCall* call) {
  if (call->shape() != CallShape::kPipeline) return 1;
  return static_cast<const PipelineCall*>(call)->unanswered();
}

}  // namespace

CallDispatch::CallDispatch(const Catalog* catalog, MetricsRegistry* registry, EventLoop* loop,
                           StartInit start_init)
    : catalog_(catalog),
      registry_(registry),
      loop_(loop),
      start_init_(std::move(start_init)),
      refused_calls_(AddRefusedCounter(registry, "calls")),
      refused_followers_(AddRefusedCounter(registry, "followers")),
      refused_bytes_(AddRefusedCounter(registry, "call-bytes")) {
  auto add = [this](const std::string& path, Target target, Method method) {
    Route route;
    // The label is "/package.Service/Method" without the package.
    const size_t slash = path.rfind('/');
    const size_t dot = path.rfind('.', slash);
    route.label = path.substr(dot + 1);
    route.target = target;
    route.method = method;
    if (const auto rpc = FindRpc(path); rpc.has_value()) route.demand = RuleOf(*rpc).demand;
    route.seconds = AddRequestHistogram(registry_, route.label);
    route_by_path_[path] = static_cast<int>(routes_.size());
    routes_.push_back(std::move(route));
  };
  registry_->AddGauge("rasputin_calls_under_way", "Calls of clients that have no answer yet.",
                      [this] { return static_cast<double>(bounds_.calls()); });
  add("unknown", Target::kFront, Method::kGet);
  for (const FrontMethod& method : kFrontMethods) add(method.path, Target::kFront, method.method);
  add("/rasputin.admin.v1.ClusterService/Init", Target::kInit, Method::kGet);
  for (const char* method :
       {"WithdrawPromises", "ListAudit", "ListProblems", "GetOverview", "GetHeatMap"}) {
    add(absl::StrCat("/rasputin.admin.v1.ClusterService/", method), Target::kSlow, Method::kGet);
  }
  add("/rasputin.auth.v1.AuthService/WhoAmI", Target::kWhoAmI, Method::kGet);
  for (const char* path : HealthService::kPaths) add(path, Target::kHealth, Method::kGet);
  for (const char* version : {"v1", "v1alpha"}) {
    add(absl::StrCat("/grpc.reflection.", version, ".ServerReflection/ServerReflectionInfo"),
        Target::kReflection, Method::kGet);
  }
}

int CallDispatch::RouteOf(const std::string& path) {
  const auto found = route_by_path_.find(path);
  return found == route_by_path_.end() ? 0 : found->second;
}

void CallDispatch::OnCall(ServerCall* call) {
  if (call->method < 0) call->method = RouteOf(call->path());
  if (call->shape() == CallShape::kPipeline) return OnPipelineMessage(call);
  Dispatch(call);
}

void CallDispatch::OnPipelineMessage(ServerCall* message) {
  PipelineCall::Observer* observer = this;
  auto call = std::make_unique<PipelineCall>(message, observer);
  if (call->problem() != nullptr) {
    return message->Done(Refuse(absl::StatusCode::kInvalidArgument,
                                rasputin::v1::ERROR_REASON_INVALID_ARGUMENT, call->problem()));
  }
  if (call->unanswered() == 0) return message->Done(CallResult());
  Dispatch((stand_ins_[message] = std::move(call)).get());
}

std::unique_ptr<PipelineCall> CallDispatch::TakeStandIn(ServerCall* call) {
  if (call->shape() != CallShape::kPipeline) return nullptr;
  auto found = stand_ins_.extract(call);
  return found.empty() ? nullptr : std::move(found.mapped());
}

void CallDispatch::OnOperations(PipelineCall* call, Method method, absl::StatusCode code,
                                uint32_t count) {
  if (call->at_front) bounds_.Leave(false, 0, count);
  // The first route is that of unknown methods.
  const auto route = std::find_if(routes_.begin() + 1, routes_.end(),
                                  [method](const Route& one) { return one.method == method; });
  Count(&*route, static_cast<int>(code), call->started(), count);
}

bool CallDispatch::RefuseCaller(ServerCall* call, const Route& route) {
  absl::Status status;
  if (call->principal != nullptr) {
    if (call->principal->provisional() && rights_->IsRefused(call->caller->credential_id)) {
      status = KeyIsRefused();
    }
  } else if (route.demand == Demand::kAdmin || route.demand == Demand::kUser) {
    // These are the only demands that an anonymous caller does not meet.
    absl::Cord unread;
    Denials denials;
    status = CheckRequest(anonymous_, route.demand, &unread, &unread, &denials);
  }
  if (!status.ok()) call->Done(ToRefusal(status));
  return !status.ok();
}

bool CallDispatch::IsReadyFor(const ServerCall* call) const {
  if (!loop_->attached()) return false;
  if (call->principal == nullptr || !call->principal->provisional()) return true;
  // An operator needs the status to find out why the rights do not come.
  if (routes_[call->method].method == Method::kGetStatus) return true;
  // The copy may have come only since RefuseCaller.
  return rights_->generation() != 0 && !rights_->IsRefused(call->caller->credential_id);
}

void CallDispatch::Dispatch(ServerCall* call) {
  const Route& route = routes_[call->method];
  if (RefuseCaller(call, route)) return;
  if (call->cluster_id != 0) {  // [L-18]
    if (!loop_->attached()) {
      return retired_.empty() ? HoldOrRefuse(call) : call->Done(NoMember(retired_));
    }
    if (const uint64_t own = loop_->store()->manifest().cluster_id(); call->cluster_id != own) {
      return call->Done(Refuse(absl::StatusCode::kOutOfRange,
                               rasputin::v1::ERROR_REASON_HISTORY_GONE,
                               OtherClusterText(call->cluster_id, own)));
    }
  }
  switch (route.target) {
    case Target::kFront:
      ToFront(call, route);
      break;
    case Target::kInit:
      if (auto refused = RefuseInit(call->TakeRequest()); refused.has_value()) {
        call->Done(*std::move(refused));
        break;
      }
      init_calls_.insert(call);
      if (init_running_) break;
      init_running_ = start_init_();
      if (!init_running_) FinishInit(TooBusy());
      break;
    case Target::kSlow:
      ToSlow(call);
      break;
    case Target::kWhoAmI:
      call->Done(WhoAmI(call->TakeRequest(), call->principal ? *call->principal : anonymous_));
      break;
    case Target::kHealth:
      health_.Serve(call);
      break;
    case Target::kReflection:
      call->Page(catalog_->Reflect(call->TakeRequest()));
      break;
  }
}

void CallDispatch::ToFront(ServerCall* call, const Route& route) {
  if (call->method == 0) {
    CallResult result;
    result.code = absl::StatusCode::kUnimplemented;
    result.message = "no such method in this version";
    call->Done(std::move(result));
  } else if (!retired_.empty()) {
    call->Done(NoMember(retired_));
  } else if (IsReadyFor(call)) {
    if (RefuseIfTooMany(call)) return;
    call->at_front = true;
    call->front_bytes = call->request_bytes();
    bounds_.Enter(Follows(call), call->front_bytes, WeightOf(call));
    loop_->StartCall(call, route.method);
  } else if (route.method == Method::kGetStatus && !store_expected_ && lost_.empty()) {
    call->Done(Answer(admin::v1::GetStatusResponse()));
  } else {
    HoldOrRefuse(call);
  }
}

CallResult CallDispatch::WhyNoStore() const {
  if (loop_->attached()) return ToRefusal(NoCopyOfRights());
  if (store_expected_) return Starting(lost_);
  return NoMember(lost_.empty() ? awaited_ : lost_);
}

void CallDispatch::HoldOrRefuse(ServerCall* call) {
  const consensus::Instant until = HeldCalls::Until(*call, alone_);
  const bool worth_waiting =
      loop_->attached() || (lost_.empty() && (store_expected_ || awaited_soon_));
  if (!worth_waiting || until <= Now() || wake_for_held_ == nullptr)
    return call->Done(WhyNoStore());
  if (RefuseIfTooMany(call)) return;
  call->front_bytes = call->request_bytes();
  bounds_.Enter(Follows(call), call->front_bytes, WeightOf(call));
  held_.Add(call, until);
  if (until >= held_wake_) return;
  held_wake_ = until;
  wake_for_held_(until);
}

void CallDispatch::ReleaseHeld(ServerCall* call) {
  bounds_.Leave(Follows(call), call->front_bytes, WeightOf(call));
}

void CallDispatch::ExpireHeld(consensus::Instant now) {
  if (now < held_wake_) return;  // This wake-up has been superseded by another one.
  for (ServerCall* call : held_.Take(now)) {
    ReleaseHeld(call);
    call->Done(retired_.empty() ? WhyNoStore() : NoMember(retired_));
  }
  held_wake_ = held_.next();
  if (held_wake_ != consensus::Instant::max()) wake_for_held_(held_wake_);
}

void CallDispatch::ReconsiderHeld() {
  for (ServerCall* call : held_.Take(consensus::Instant::max())) {
    ReleaseHeld(call);
    Dispatch(call);
  }
}

void CallDispatch::SetAwaited(std::string text, bool soon) {
  awaited_ = std::move(text);
  awaited_soon_ = soon;
  ReconsiderHeld();
}

void CallDispatch::SetLost(std::string text) {
  lost_ = std::move(text);
  ReconsiderHeld();
}

void CallDispatch::SetRetired(std::string text) {
  retired_ = std::move(text);
  ReconsiderHeld();
}

bool CallDispatch::Follows(const ServerCall* call) const {
  const Method method = routes_[call->method].method;
  return method == Method::kFollowRanges || method == Method::kSubscribe ||
         method == Method::kWatch || method == Method::kLogRead || method == Method::kEtcdWatch ||
         method == Method::kEtcdLeaseKeepAlive || method == Method::kEtcdObserve ||
         method == Method::kEtcdLock || method == Method::kEtcdCampaign ||
         method == Method::kLockAcquire || method == Method::kLogPoll ||
         method == Method::kAwaitTurn;
}

bool CallDispatch::RefuseIfTooMany(ServerCall* call) {
  if (routes_[call->method].method == Method::kKeepClientLeaseAlive &&
      call->request_bytes() <= kRenewalBytesMax &&
      bounds_.calls() < bounds_.calls_max() + kSpareRenewals) {
    return false;
  }
  const std::optional<CallBounds::Breach> breach =
      bounds_.BreachOf(Follows(call), call->request_bytes());
  const uint64_t weight = WeightOf(call);
  if (breach.has_value()) {
    call->Done(Overloaded(*breach, weight));
    return true;
  }
  // There is room for one call, so only a pipeline's message can need more.
  const uint64_t room = bounds_.calls_max() - bounds_.calls();
  if (weight > room) {
    static_cast<PipelineCall*>(call)->RefuseBeyond(
        room, Overloaded(CallBounds::Breach::kCalls, weight - room));
  }
  return false;
}

CallResult CallDispatch::Overloaded(CallBounds::Breach breach, uint64_t calls) {
  const auto unanswered = [](uint64_t max, const char* what, const char* flag) {
    return absl::StrCat("this node has ", max, " ", what,
                        " without an answer, all that it takes (--", flag,
                        "): ask other nodes as well, or send less at a time; not executed, retry "
                        "later");
  };
  std::string text;
  switch (breach) {
    case CallBounds::Breach::kCalls:
      refused_calls_->Add(calls);
      text = unanswered(bounds_.calls_max(), "calls", "calls-max");
      break;
    case CallBounds::Breach::kFollowers:
      refused_followers_->Increment();
      text = absl::StrCat(
          bounds_.followers_max(),
          " calls follow changes, logs or the directory at this node, all that may (half of "
          "--calls-max): use other nodes as well; retry later");
      break;
    case CallBounds::Breach::kBytes:
      refused_bytes_->Add(calls);
      text = unanswered(bounds_.bytes_max(), "bytes of calls", "call-bytes-max");
      break;
  }
  return Refuse(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED, text,
                kRetryAfter);
}

void CallDispatch::ToSlow(ServerCall* call) {
  if (!retired_.empty()) return call->Done(NoMember(retired_));
  // A node whose store is damaged can still say so.
  const bool explains_damage = !loop_->attached() && store_expected_ && !lost_.empty() &&
                               call->path() == "/rasputin.admin.v1.ClusterService/ListProblems";
  if (!explains_damage && !IsReadyFor(call)) return HoldOrRefuse(call);
  slow_calls_[++last_slow_] = call;
  if (!start_slow_(last_slow_, call->path(), call->TakeRequest())) {
    FinishSlow(last_slow_, TooBusy());
  }
}

void CallDispatch::FinishSlow(uint64_t number, const CallResult& result) {
  const auto found = slow_calls_.find(number);
  if (found == slow_calls_.end()) return;  // The client has gone.
  ServerCall* call = found->second;
  slow_calls_.erase(found);
  call->Done(result);
}

void CallDispatch::OnPageWritten(ServerCall* call) {
  if (call->at_front) loop_->ResumeCall(call);
}

void CallDispatch::OnGone(ServerCall* call) {
  const std::unique_ptr<PipelineCall> stand_in = TakeStandIn(call);
  if (stand_in != nullptr) call = stand_in.get();
  if (held_.Remove(call)) ReleaseHeld(call);
  if (call->at_front) loop_->CancelCall(call);
  LeaveFront(call);
  init_calls_.erase(call);
  for (auto it = slow_calls_.begin(); it != slow_calls_.end();) {
    it = it->second == call ? slow_calls_.erase(it) : std::next(it);
  }
  health_.Forget(call);
}

void CallDispatch::OnWithdrawn(ServerCall* call, const CallResult& refusal) {
  if (const auto found = stand_ins_.find(call); found != stand_ins_.end())
    call = found->second.get();
  if (!held_.Remove(call)) return;
  ReleaseHeld(call);
  call->Done(refusal);
}

void CallDispatch::LeaveFront(ServerCall* call) {
  if (!call->at_front) return;
  bounds_.Leave(Follows(call), call->front_bytes, WeightOf(call));
  call->at_front = false;
}

void CallDispatch::OnFinished(ServerCall* call, int code) {
  const std::unique_ptr<PipelineCall> stand_in = TakeStandIn(call);
  LeaveFront(stand_in != nullptr ? stand_in.get() : call);
  const int index = call->method < 0 ? RouteOf(call->path()) : call->method;
  Count(&routes_[index], code, call->started(), 1);
}

void CallDispatch::Count(Route* route, int code, consensus::Instant started, uint32_t count) {
  Counter*& outcome = route->outcomes[code >= 0 && code < kCodes ? code : 2];
  if (outcome == nullptr) {
    outcome = AddRequestCounter(registry_, route->label, code);
  }
  outcome->Add(count);
  route->seconds->Record(Now() - started, count, code);
}

void CallDispatch::FinishInit(const CallResult& result) {
  init_running_ = false;
  std::set<ServerCall*> calls;
  calls.swap(init_calls_);
  for (ServerCall* call : calls) call->Done(result);
}

}  // namespace rasputin::server
