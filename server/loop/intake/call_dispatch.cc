// See call_dispatch.h.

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

// Returns what a call takes while it waits for room. Its request counts too, because the port has
// made room only for the compressed size.
CallBounds::Claim ClaimInLine(const ServerCall* call) {
  return {call->request_bytes(), 2 << 10, /*of_etcd=*/true};
}

// Returns the memory that a follower takes in its port and in the front end, as measured.
uint64_t WaitingBytesOf(Rpc rpc) {
  switch (rpc) {
    case Rpc::kEtcdWatch:
    case Rpc::kEtcdLeaseKeepAlive:
    case Rpc::kLogRead:
      return 5 << 10;
    case Rpc::kLogPoll:
    case Rpc::kEtcdLock:
    case Rpc::kEtcdCampaign:
    case Rpc::kEtcdObserve:
      return 20 << 10;
    case Rpc::kLockAcquire:
      return 38 << 10;
    default:
      return 8 << 10;
  }
}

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
uint64_t WeightOfCall(const ServerCall* call) {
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
  registry_->AddGauge("rasputin_calls_under_way", "Calls of clients that have no answer yet.",
                      [this] { return static_cast<double>(bounds_.calls()); });
  registry_->AddGauge("rasputin_waiting_calls_bytes",
                      "Estimated memory of the calls that wait, such as watches and locks.",
                      [this] { return static_cast<double>(bounds_.waiting_bytes()); });
  AddRoute("unknown", RowOf(Rpc::kKvGet));
  for (const char* path : kRpcPaths) {
    const RpcRow& row = RowOf(*FindRpc(path));
    if (row.target != Target::kPort) AddRoute(path, row);
  }
}

void CallDispatch::AddRoute(const std::string& path, const RpcRow& row) {
  // The label is "/package.Service/Method" without the package.
  const std::string label = path.substr(path.rfind('.', path.rfind('/')) + 1);
  route_by_path_[path] = static_cast<int>(routes_.size());
  const bool may_be_slow = IsCallForData(label) || row.rpc == Rpc::kKvPipeline;
  routes_.push_back({row, label, AddRequestHistogram(registry_, label), may_be_slow});
}

int CallDispatch::RouteOf(const std::string& path) {
  const auto found = route_by_path_.find(path);
  return found == route_by_path_.end() ? 0 : found->second;
}

void CallDispatch::OnCall(ServerCall* call) {
  if (call->method < 0) call->method = RouteOf(call->path());
  call->keeps_steps = routes_[call->method].may_be_slow;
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

void CallDispatch::OnOperations(PipelineCall* call, Rpc method, absl::StatusCode code,
                                uint32_t count) {
  if (call->at_front) bounds_.Leave({.calls = count});
  // The first route is that of unknown methods.
  const auto route = std::find_if(routes_.begin() + 1, routes_.end(),
                                  [method](const Route& one) { return one.rpc == method; });
  Count(&*route, static_cast<int>(code), Now() - call->started(), count);
}

bool CallDispatch::RefuseCaller(ServerCall* call, const Route& route) {
  absl::Status status;
  if (call->principal != nullptr) {
    if (call->principal->provisional() && permissions_->IsRefused(call->caller->credential_id)) {
      status = KeyIsRefused();
    }
  } else if (route.rule.demand == Demand::kAdmin || route.rule.demand == Demand::kUser) {
    // These are the only demands that an anonymous caller does not meet.
    absl::Cord unread;
    Denials denials;
    status = CheckRequest(anonymous_, route.rule.demand, &unread, &unread, &denials);
  }
  if (!status.ok()) call->Done(ToRefusal(status));
  return !status.ok();
}

bool CallDispatch::IsReadyFor(const ServerCall* call) const {
  if (!loop_->attached()) return false;
  if (call->principal == nullptr || !call->principal->provisional()) return true;
  // An operator needs the status to find out why the rights do not come.
  if (routes_[call->method].rpc == Rpc::kClusterGetStatus) return true;
  // The copy may have come only since RefuseCaller.
  return permissions_->generation() != 0 && !permissions_->IsRefused(call->caller->credential_id);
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
    case Target::kPort:
      LOG(FATAL) << "such a call has no route";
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
    if (!WaitIfTooMany(call) && !RefuseIfTooMany(call)) StartAtFront(call);
  } else if (route.rpc == Rpc::kClusterGetStatus && !store_expected_ && lost_.empty()) {
    call->Done(Answer(admin::v1::GetStatusResponse()));
  } else {
    HoldOrRefuse(call);
  }
}

void CallDispatch::StartAtFront(ServerCall* call) {
  call->at_front = true;
  call->front_bytes = call->request_bytes();
  bounds_.Enter(ClaimOf(call, call->front_bytes));
  loop_->StartCall(call, routes_[call->method].rpc);
}

bool CallDispatch::WaitIfTooMany(ServerCall* call) {
  if (call->keyspace == 0) return false;
  const CallBounds::Claim claim = ClaimOf(call, call->request_bytes());
  if (claim.follows()) return false;
  if (waiting_.First(claim.is_small()) == nullptr && !bounds_.BreachOf(claim)) return false;
  if (bounds_.BreachOf(ClaimInLine(call)).has_value()) return false;
  bounds_.Enter(ClaimInLine(call));
  waiting_.Add(call, claim.is_small());
  call->OnStep(CallStep::Mark(Now(), range::Phase::kAdmission));
  return true;
}

bool CallDispatch::StopWaiting(ServerCall* call) {
  if (waiting_.empty() || !waiting_.Remove(call)) return false;
  bounds_.Leave(ClaimInLine(call));
  return true;
}

void CallDispatch::StartWaiting() {
  if (waiting_.empty() || !loop_->attached()) return;
  for (const bool is_small : {true, false}) {
    while (ServerCall* call = waiting_.First(is_small)) {
      if (bounds_.BreachOf(ClaimOf(call, call->request_bytes())).has_value()) break;
      StopWaiting(call);
      call->OnStep(CallStep::Mark(Now(), range::Phase::kOther));
      StartAtFront(call);
    }
  }
}

CallResult CallDispatch::WhyNoStore() const {
  if (loop_->attached()) return ToRefusal(NoCopyOfPermissions());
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
  bounds_.Enter(ClaimOf(call, call->front_bytes));
  held_.Add(call, until);
  call->OnStep(CallStep::Mark(Now(), range::Phase::kRouting));
  if (until >= held_wake_) return;
  held_wake_ = until;
  wake_for_held_(until);
}

void CallDispatch::ReleaseHeld(ServerCall* call) {
  bounds_.Leave(ClaimOf(call, call->front_bytes));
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
    call->OnStep(CallStep::Mark(Now(), range::Phase::kOther));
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

CallBounds::Claim CallDispatch::ClaimOf(const ServerCall* call, uint64_t bytes) const {
  const Route& route = routes_[call->method];
  const bool follows =
      route.target == Target::kFront && route.Has(RpcRow::kEndless | RpcRow::kWaits);
  return {bytes, follows ? WaitingBytesOf(route.rpc) : 0, call->keyspace != 0, WeightOfCall(call)};
}

bool CallDispatch::RefuseIfTooMany(ServerCall* call) {
  const Rpc rpc = routes_[call->method].rpc;
  if (call->request_bytes() <= kRenewalBytesMax &&
      ((rpc == Rpc::kLeaseKeepAlive && bounds_.counted() < bounds_.calls_max() + kSpareRenewals) ||
       (rpc == Rpc::kEtcdLeaseKeepAlive &&
        bounds_.waiting_bytes() <
            bounds_.waiting_bytes_max() + kSpareRenewals * WaitingBytesOf(rpc)))) {
    return false;
  }
  const std::optional<CallBounds::Breach> breach =
      bounds_.BreachOf(ClaimOf(call, call->request_bytes()));
  const uint64_t weight = WeightOfCall(call);
  if (breach.has_value()) {
    call->Done(Overloaded(*breach, weight));
    return true;
  }
  // There is room for one call, so only a pipeline's message can need more.
  const uint64_t room = bounds_.room();
  if (call->shape() == CallShape::kPipeline && weight > room) {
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
    case CallBounds::Breach::kWaitingBytes:
      refused_followers_->Increment();
      text = absl::StrCat(
          "the calls that wait at this node, such as watches and locks, take all of their ",
          bounds_.waiting_bytes_max(),
          " bytes: give the node more memory (--memory-bytes), or use other nodes as "
          "well; retry later");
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
  background_calls_[++last_slow_] = call;
  if (!start_slow_(last_slow_, call->path(), call->TakeRequest())) {
    FinishSlow(last_slow_, TooBusy());
  }
}

void CallDispatch::FinishSlow(uint64_t number, const CallResult& result) {
  const auto found = background_calls_.find(number);
  if (found == background_calls_.end()) return;  // The client has gone.
  ServerCall* call = found->second;
  background_calls_.erase(found);
  CallResult shown = result;
  // Several callers share one overview, so it comes with all keys.
  if (routes_[call->method].rpc == Rpc::kClusterGetOverview && call->caller != nullptr &&
      call->caller->sight != nullptr) {
    shown.body = WithholdKeysOfSlowCalls(*call->caller->sight, std::move(shown.body));
  }
  call->Done(std::move(shown));
}

void CallDispatch::OnPageWritten(ServerCall* call) {
  if (call->at_front) loop_->ResumeCall(call);
}

void CallDispatch::OnGone(ServerCall* call) {
  const std::unique_ptr<PipelineCall> stand_in = TakeStandIn(call);
  if (stand_in != nullptr) call = stand_in.get();
  if (held_.Remove(call)) ReleaseHeld(call);
  if (StopWaiting(call)) StartWaiting();
  if (call->at_front && loop_->attached() && routes_[call->method].may_be_slow &&
      SlowCalls::IsSlow(*call, Now())) {
    loop_->front()->ReportUnderWay(ReadClocks());
  }
  if (call->at_front) loop_->CancelCall(call);
  LeaveFront(call);
  init_calls_.erase(call);
  for (auto it = background_calls_.begin(); it != background_calls_.end();) {
    it = it->second == call ? background_calls_.erase(it) : std::next(it);
  }
  health_.Forget(call);
}

void CallDispatch::OnWithdrawn(ServerCall* call, const CallResult& refusal) {
  if (const auto found = stand_ins_.find(call); found != stand_ins_.end())
    call = found->second.get();
  if (StopWaiting(call)) return call->Done(refusal);
  if (!held_.Remove(call)) return;
  ReleaseHeld(call);
  call->Done(refusal);
}

void CallDispatch::LeaveFront(ServerCall* call) {
  if (!call->at_front) return;
  bounds_.Leave(ClaimOf(call, call->front_bytes));
  call->at_front = false;
  StartWaiting();
}

void CallDispatch::OnRequestFreed(ServerCall* call) {
  if (!call->at_front) return;
  bounds_.Leave(ClaimOf(call, std::exchange(call->front_bytes, 0)));
  bounds_.Enter(ClaimOf(call, 0));
}

void CallDispatch::OnFinished(ServerCall* call, int code) {
  const std::unique_ptr<PipelineCall> stand_in = TakeStandIn(call);
  LeaveFront(stand_in != nullptr ? stand_in.get() : call);
  const int index = call->method < 0 ? RouteOf(call->path()) : call->method;
  Route& route = routes_[index];
  const consensus::Instant now = Now();
  Count(&route, code, now - call->started(), 1);
  if (!route.may_be_slow || !SlowCalls::IsSlow(*call, now)) return;
  // The message of a pipeline succeeds even if its operations fail.
  const absl::StatusCode outcome = code == 0 && stand_in != nullptr
                                       ? stand_in->first_failure()
                                       : static_cast<absl::StatusCode>(code);
  slow_calls_.Add(ReadClocks(), *call, route.label, outcome,
                  loop_->attached() ? &loop_->front()->router() : nullptr);
}

void CallDispatch::Count(Route* route, int code, consensus::Duration duration, uint32_t count) {
  Counter*& outcome = route->outcomes[code >= 0 && code < kCodes ? code : 2];
  if (outcome == nullptr) {
    outcome = AddRequestCounter(registry_, route->label, code);
  }
  outcome->Add(count);
  route->seconds->Record(duration, count);
}

void CallDispatch::FinishInit(const CallResult& result) {
  init_running_ = false;
  std::set<ServerCall*> calls;
  calls.swap(init_calls_);
  for (ServerCall* call : calls) call->Done(result);
}

}  // namespace rasputin::server
