// Implements call_handlers.h with handlers for a single request, a client's stream, a duplex
// and many requests.

#include "server/net/rpc/call_handlers.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "server/front/access/request_check.h"
#include "server/front/access/rules.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/ports/ports.h"
#include "server/front/rpc_table.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/net/rpc/call_window.h"
#include "server/net/rpc/etcd_refusals.h"
#include "server/net/rpc/etcd_users.h"
#include "server/net/rpc/port_memo.h"
#include "server/net/rpc/stream_guard.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// A request for health holds at most the name of a service.
constexpr size_t kProbeBytesMax = 1 << 10;
// By default, nginx and HAProxy cut a stream that is silent for 60 s. Pings do not count there.
constexpr int kSilentSecondsMax = 20;
constexpr absl::string_view kFollowRangesPath = "/rasputin.admin.v1.DirectoryService/FollowRanges";
// An import or a restore must pass the largest value that the options of a keyspace allow.
constexpr absl::string_view kKeyspaceLoadPath = "/rasputin.keyspace.v1.KeyspaceService/Load";
constexpr size_t kKeyspaceLoadBytesMax = 33 << 20;

// Balancers and orchestrators ask for health without credentials, and learn no more than /readyz
// tells anybody. Credentials that a call does show must be valid.
bool IsProbe(const ServerStream& stream, Rpc rpc) {
  return (rpc == Rpc::kHealthCheck || rpc == Rpc::kHealthList || rpc == Rpc::kHealthWatch) &&
         stream.remote().encrypted && !stream.remote().identity.has_value() &&
         !stream.headers().authorization.has_value();
}

absl::Status NodeStops() {
  return absl::UnavailableError("the node stops; open the stream again at another node");
}

// Over HTTP, the answer to a remote read of Prometheus comes in parts.
CallShape ShapeAt(const ServerStream& stream, const MethodTraits& method) {
  return method.rpc == Rpc::kRemoteStorageReadPrometheus && !stream.headers().is_grpc
             ? CallShape::kServerStream
             : method.shape;
}

uint64_t NewStreamNumber() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

bool WritesMetrics(const MethodTraits& method) {
  return method.rpc == Rpc::kMetricsExport || method.rpc == Rpc::kRemoteStorageWritePrometheus;
}

// Returns whether a call of etcd's API does no harm if it is executed twice.
bool IsRepeatable(const MethodTraits& method) {
  return method.shape == CallShape::kDuplex || RowOf(*method.rpc).rule.effect == Effect::kNone;
}

// Returns whether etcd's client for Go makes such a call again after UNAVAILABLE.
bool IsRetriedByEtcd(const MethodTraits& method) {
  return IsRepeatable(method) || method.rpc == Rpc::kEtcdLeaseGrant ||
         method.rpc == Rpc::kEtcdLeaseRevoke;
}

// [C-64] Senders of metrics drop their data after most codes, but keep it and try again after
// UNAVAILABLE. So that code is used for all that time or an operator can mend, such as a missing
// collection.
CallResult WordForSender(CallResult result, bool awaits_permissions) {
  using Code = absl::StatusCode;
  const bool is_final = result.code == Code::kInvalidArgument ||
                        result.code == Code::kPermissionDenied ||
                        (result.code == Code::kUnauthenticated && !awaits_permissions);
  const bool is_repeated =
      result.code == Code::kUnavailable || result.code == Code::kDeadlineExceeded;
  if (result.code == Code::kOk || is_final || is_repeated) return result;
  return {Code::kUnavailable, std::move(result.message), {}, {}};
}

// [T-117] A larger request is bounded by its bytes, which nothing would count while it waits here.
bool PassesWindow(const MethodTraits& method, const absl::Cord& request) {
  constexpr Rpc kPlainCalls[] = {
      Rpc::kKvGet,  Rpc::kKvSet,     Rpc::kKvCas,     Rpc::kKvDelete,   Rpc::kKvBatch,
      Rpc::kKvScan, Rpc::kTxnCommit, Rpc::kLogAppend, Rpc::kLogProduce, Rpc::kChangeSubscribe};
  return request.size() <= kFreeRequestBytes &&
         std::find(std::begin(kPlainCalls), std::end(kPlainCalls), method.rpc) !=
             std::end(kPlainCalls);
}

CallResult NoTurnInWindow() {
  // A flood gets many of these, so the details are encoded only once.
  static const CallResult* const refusal = new CallResult(RefuseCall(
      absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
      "this connection sends more such calls than the cluster answers, so this one found no turn: "
      "send less at a time, or see `rasputin doctor`; not executed, retry later"));
  return *refusal;
}

CallWindow::End EndOf(const CallResult& result) {
  if (result.code == absl::StatusCode::kOk) return CallWindow::End::kAnswered;
  return result.code == absl::StatusCode::kResourceExhausted ? CallWindow::End::kOverloaded
                                                             : CallWindow::End::kFailed;
}

// A stream's status speaks for all operations without a result, so the most doubtful error must end
// it. A refusal says that nothing was executed, and an error without details promises nothing.
int DoubtOf(const CallResult& result) {
  if (result.code == absl::StatusCode::kOk) return 0;
  if (result.details.empty()) return 3;
  return result.code == absl::StatusCode::kInvalidArgument ? 1 : 2;
}

// Counts the operations of a PipelineRequest or the results of a PipelineResponse. Each of their
// fields is a tag of one byte and a varint, which for these entries is the length of what follows.
// A malformed message gives an arbitrary count, and the sink refuses it.
size_t CountEntries(const absl::Cord& message) {
  constexpr uint8_t kEntryTag = 0x0a;
  size_t count = 0;
  uint8_t tag = 0;  // It is 0 between fields.
  uint32_t number = 0;
  uint32_t weight = 1;
  size_t at = 0;
  for (const absl::string_view chunk : message.Chunks()) {
    while (at < chunk.size()) {
      const auto byte = static_cast<uint8_t>(chunk[at++]);
      if (tag == 0) {
        tag = byte;
        number = 0;
        weight = 1;
        continue;
      }
      number += (byte & 0x7f) * weight;
      weight <<= 7;
      if (byte >= 0x80) continue;
      if (tag == kEntryTag) {
        ++count;
        at += number;
      }
      tag = 0;
    }
    at -= chunk.size();
  }
  return count;
}

class CallHandler : public StreamHandler, public RelayedCall::Receiver {
 public:
  CallHandler(ServerStream* stream, const MethodTraits& method, OpenCalls* calls,
              DirectServer* direct)
      : stream_(stream),
        method_(method),
        shape_(ShapeAt(*stream, method)),
        calls_(calls),
        direct_(direct),
        has_heartbeats_(method.shape == CallShape::kPipeline ||
                        (method.endless && method.path == kFollowRangesPath)) {
    if (has_heartbeats_) stream_->ReviewEverySecond();
  }

  void OnReview() final {
    UpdateWatch();
    watch_.Review(Now());
    ReviewCaller();
    if (refused() && !stream_->finished()) stream_->ReviewEverySecond();
  }
  // While the permissions stay the same, only time can end them, and it does so for the whole
  // group.
  std::optional<uint64_t> OnGroupReview() final {
    const uint64_t generation = guard_->permissions_generation();
    OnReview();
    return refused() ? std::nullopt : std::optional(generation);
  }
  void OnGone() final {
    UpdateWatch();
    watch_.OnGone(Now(), stream_->deadline());
    Abandon();
  }

  // Authenticates the caller. Returns false if that has finished the stream.
  bool Admit(ExecutorGuard* executor) {
    refusal_ = guard_.emplace(executor, stream_, *method_.rpc).Review();
    etcd_user_ = guard_->visitor();
    if (refused()) {
      Refuse();
    } else if (method_.of_etcd && method_.endless) {
      stream_->ReviewInGroup();
    } else {
      stream_->ReviewEverySecond();
    }
    return !refused();
  }
  // Replaces Admit at the port of a keyspace that has no guard.
  void MeetEtcdUser() { etcd_user_ = EtcdUserAtOpenPort(*stream_); }

 protected:
  // Ends the stream if its caller has lost the permission, and keeps it alive otherwise.
  virtual void ReviewCaller() = 0;
  // Gives up the calls that the event loop has.
  virtual void Abandon() = 0;
  // Tells the watch what the client waits for, unless it is told of each change.
  virtual void UpdateWatch() {}

  bool refused() const { return !refusal_.ok(); }
  CallResult Refusal() const {
    if (!method_.of_etcd) return ToRefusal(refusal_);
    if (!has_too_many_entries_) return WordAccessForEtcd(refusal_, guard_->credentials());
    return EtcdRefusal(method_.rpc == Rpc::kEtcdTxn ? EtcdError::kTooManyOperations
                                                    : EtcdError::kRequestTooLarge);
  }
  // This replaces a refusal, which would say that nothing was executed.
  CallResult LostOutcome() const {
    if (method_.of_etcd) return EtcdRefusal(EtcdError::kTimeout);
    return ToRefusal(absl::UnknownError(
        "the caller's rights ended before the answer came; what has no answer may "
        "or may not have been executed"));
  }
  // Returns whether the caller may go on.
  bool Review() {
    if (guard_.has_value() && !refused()) refusal_ = guard_->Review();
    return !refused();
  }
  // Must be called every second. An empty response means nothing to the clients of these streams.
  void BeatIfSilent() {
    if (!has_heartbeats_ || ++silent_seconds_ < kSilentSecondsMax) return;
    silent_seconds_ = 0;
    if (stream_->unsent_bytes() == 0) stream_->Send(absl::Cord());
  }
  // [T-114] Every message of a client passes here before anything else reads it.
  bool MayParse(const absl::Cord& message) {
    absl::Status counted = method_.entries.Check(message);
    if (counted.ok()) return true;
    refusal_ = std::move(counted);
    has_too_many_entries_ = true;
    return false;
  }
  // Returns whether a request may be executed. Every request passes here before it is served.
  // The refused operations of a pipeline are answered, and removed from the request.
  bool Allows(absl::Cord* request) {
    if (!guard_.has_value()) return true;
    absl::Cord results;
    refusal_ = guard_->Check(request, &results);
    if (!results.empty()) stream_->SendJoinable(std::move(results));
    return !refused();
  }
  // Ends a stream of which the event loop has no call.
  void Refuse() {
    NewCall()->ReportRefusal(refusal_.code());
    Finish(Refusal());
  }
  void Start(RelayedCall* call, absl::Cord request) {
    watch_.ReadCollection(request);
    Relay(call, std::move(request));
  }
  // Works like Start, if the watch knows the collection.
  void Relay(RelayedCall* call, absl::Cord request) {
    if (guard_.has_value()) guard_->Prepare(request, call);
    watch_.BeginWait(call->started());
    if (!method_.watched.waits_on_purpose()) stream_->ReviewEverySecond();
    call->cluster_id = stream_->headers().cluster_id;
    call->labels = stream_->headers().labels;
    if (method_.of_etcd) {
      watch_.SetCollection(stream_->remote().etcd_port->name);
      call->keyspace = stream_->remote().etcd_port->keyspace;
      call->needs_leader = stream_->headers().needs_leader;
      call->etcd_user = etcd_user_;
      call->SetEtcdPortBudget(stream_->etcd_port_budget());
    }
    call->Start(std::move(request), stream_->deadline(), this);
  }
  // Ends the stream without waiting for the event loop. That is no trouble: the caller is at fault,
  // or is asked to call again.
  void CutOff(CallResult result) {
    Abandon();
    End(std::move(result));
  }
  // Ends an endless stream because its connection drains.
  void SendAway() {
    if (method_.of_etcd) return CutOff(EtcdRefusal(EtcdError::kStopped));
    Abandon();
    stream_->Finish(NodeStops());
  }
  // Must be told of the result that the event loop has for the only call of the stream.
  void NoteEnd(const CallResult& result) {
    if (guard_.has_value()) guard_->OnResult(result);
  }
  // Returns whether the first request may be taken. Otherwise the guard advances the handler later.
  bool HasTurn() { return !guard_.has_value() || guard_->AwaitTurn(this); }
  bool ServeDirectly(absl::Cord* request, absl::Cord* response) {
    const bool offered = method_.shape == CallShape::kUnary ||
                         method_.shape == CallShape::kPipeline || method_.rpc == Rpc::kKvScan;
    if (!offered || direct_ == nullptr) return false;
    const uint64_t bound_to = stream_->headers().cluster_id;
    if (bound_to != 0 && bound_to != direct_->cluster_id()) return false;
    if (!method_.of_etcd) return direct_->Serve(method_.path, request, response);
    if (guard_.has_value() && guard_->is_unauthenticated()) return false;
    const EtcdPort& etcd_port = *stream_->remote().etcd_port;
    const auto may_read = [this, &etcd_port](absl::string_view key) {
      return !guard_.has_value() || guard_->MayRead(etcd_port.name, key);
    };
    return direct_->ServeKeyspace(method_.path, etcd_port.keyspace, etcd_user_.get(), may_read,
                                  request, response);
  }
  std::shared_ptr<RelayedCall> NewCall(uint64_t stream_number = 0) {
    return std::make_shared<RelayedCall>(calls_, stream_->queue(), method_.path, shape_,
                                         stream_number);
  }
  void Finish(CallResult result) {
    if (result.code != absl::StatusCode::kOk) watch_.OnError(Now(), result);
    End(std::move(result));
  }
  void End(CallResult result) {
    if (WritesMetrics(method_))
      result = WordForSender(std::move(result), guard_.has_value() && guard_->AwaitsPermissions());
    if (method_.of_etcd && IsRetriedByEtcd(method_))
      result = ToRetriedEtcdResult(std::move(result));
    stream_->Finish(absl::Status(result.code, result.message), std::move(result.details));
  }

  ServerStream* const stream_;
  const MethodTraits& method_;
  CallWatch watch_{method_.watched};
  std::optional<StreamGuard> guard_;
  std::shared_ptr<const EtcdUser> etcd_user_;  // It is null for a user of the cluster.
  absl::Status refusal_;                       // Once it is an error, no further request is taken.
  bool withdrawn_ = false;  // The calls under way have until the next review to end.
  int silent_seconds_ = 0;
  const CallShape shape_;

 private:
  OpenCalls* const calls_;
  DirectServer* const direct_;
  const bool has_heartbeats_;
  bool has_too_many_entries_ = false;
};

// Serves kUnary and kServerStream.
class OneRequestHandler final : public CallHandler, private CallWindow::Waiter {
 public:
  using CallHandler::CallHandler;

  bool Advance() override {
    if (method_.endless && stream_->draining()) {
      SendAway();
    } else if (stage_ == Stage::kHasTurn) {
      // The reviews of a call that waits do not look at its request.
      Allows(&request_) ? Begin(std::move(request_)) : ReviewCaller();
    } else if (stage_ == Stage::kTooLate) {
      NewCall()->ReportRefusal(absl::StatusCode::kResourceExhausted);
      Finish(NoTurnInWindow());
    } else if (stage_ == Stage::kArrives) {
      TakeRequest();
    }
    return false;
  }
  void OnWritten() override {
    silent_seconds_ = 0;
    watch_.BeginWait(Now());
    call_->ReportPageWritten();
  }
  void ReviewCaller() override {
    if (Review()) {
      if (call_ != nullptr) BeatIfSilent();
      if (window_ != nullptr) window_->Review(Now());
      return;
    }
    if (call_ == nullptr) {
      LeaveWindow(CallWindow::End::kFailed);
      return Refuse();
    }
    if (guard_->effect() == Effect::kNone) return CutOff(Refusal());
    if (!std::exchange(withdrawn_, true)) return call_->Withdraw(Refusal());
    // A caller who revokes their own token or role must still get the answer.
    if (guard_->effect() != Effect::kPermissions) CutOff(LostOutcome());
  }
  void Abandon() override {
    if (guard_.has_value()) guard_->OnEnded();
    LeaveWindow(CallWindow::End::kFailed);
    if (call_ != nullptr) call_->Abandon(/*cancel=*/!method_.frequent);
  }
  void OnPage(RelayedCall*, absl::Cord page) override {
    LeaveWindow(CallWindow::End::kAnswered);
    if (!Review()) return CutOff(guard_->effect() == Effect::kNone ? Refusal() : LostOutcome());
    stream_->WatchRelease(page);
    watch_.EndWait();
    in_parts_ ? stream_->SendPart(std::move(page)) : stream_->Send(std::move(page));
    if (!stream_->finished() && stream_->unsent_bytes() == 0) OnWritten();
  }
  void OnAnnounced(uint64_t bytes) override {
    in_parts_ = true;
    stream_->Announce(bytes, /*is_only=*/true);
  }
  void OnDone(RelayedCall*, CallResult result) override {
    NoteEnd(result);
    LeaveWindow(EndOf(result));
    if (shape_ != CallShape::kUnary || result.code != absl::StatusCode::kOk) {
      return Finish(std::move(result));
    }
    if (method_.rpc == Rpc::kKvBatch) watch_.OnBatchResponse(Now(), result.body);
    stream_->WatchRelease(result.body);
    if (!in_parts_) return stream_->Answer(std::move(result.body));
    stream_->SendPart(std::move(result.body));
    if (!stream_->finished()) stream_->Finish(absl::OkStatus());
  }

 private:
  enum class Stage : uint8_t { kArrives, kWaits, kHasTurn, kTooLate, kBegun };

  void TakeRequest() {
    if (!HasTurn()) return;
    std::optional<absl::Cord> request = stream_->TakeOnlyRequest();
    if (stream_->finished()) {
      if (WritesMetrics(method_)) return TellOfLostMetrics(stream_->status());
      NewCall()->ReportRefusal(stream_->status().code());
    }
    if (!request.has_value()) return;
    if (!MayParse(*request)) {
      if (WritesMetrics(method_)) TellOfLostMetrics(refusal_);
      return Refuse();
    }
    if (WritesMetrics(method_) || method_.rpc == Rpc::kRemoteStorageReadPrometheus) {
      request =
          SealOtlp(stream_->headers().collection, *std::move(request), stream_->remote().address);
    }
    if (!Allows(&*request)) {
      if (WritesMetrics(method_) && absl::IsPermissionDenied(refusal_)) TellOfLostMetrics(refusal_);
      return Refuse();
    }
    if (std::optional<CallResult> answer = guard_ ? guard_->AnswerAtPort(*request) : std::nullopt) {
      if (answer->code != absl::StatusCode::kOk) return End(*std::move(answer));
      return stream_->Answer(std::move(answer->body));
    }
    absl::Cord response;
    if (ServeDirectly(&*request, &response)) return stream_->Answer(std::move(response));
    watch_.ReadCollection(*request);
    if (PassesWindow(method_, *request))
      window_ = PortMemo::Of(stream_)->WindowOf(*method_.rpc, watch_.collection());
    if (window_ == nullptr || window_->Enter(Now(), stream_->deadline(), this))
      return Begin(*std::move(request));
    stage_ = Stage::kWaits;
    request_ = *std::move(request);
  }
  void Begin(absl::Cord request) {
    stage_ = Stage::kBegun;
    call_ = NewCall();
    Relay(call_.get(), std::move(request));
  }
  void OnWaited(bool has_turn) override {
    stage_ = has_turn ? Stage::kHasTurn : Stage::kTooLate;
    if (!has_turn) window_ = nullptr;
    stream_->Resume();
  }
  // A stream of pages leaves with its first one.
  void LeaveWindow(CallWindow::End end) {
    CallWindow* const window = std::exchange(window_, nullptr);
    if (window == nullptr) return;
    if (stage_ == Stage::kWaits) return window->Forget(this);
    if (end == CallWindow::End::kAnswered && call_ != nullptr &&
        call_->queued_for() >= CallWindow::kBusyMin)
      end = CallWindow::End::kAnsweredByBusyLoop;
    const consensus::Instant now = Now();
    window->Leave(now, call_ == nullptr ? now : call_->started(), end);
  }
  // Senders of metrics run unattended, so `doctor` must learn of them. Nobody awaits this call.
  void TellOfLostMetrics(const absl::Status& why) {
    NewCall()->Start(
        SealOtlp(stream_->headers().collection, {}, stream_->remote().address, why.message()),
        consensus::Instant::max(), /*receiver=*/nullptr);
  }

  std::shared_ptr<RelayedCall> call_;
  Stage stage_ = Stage::kArrives;
  CallWindow* window_ = nullptr;  // The call waits there, or counts as under way.
  absl::Cord request_;            // It is kept while the call waits.
  bool in_parts_ = false;
};

// Serves kClientStream. The call has no effect before the sink has learnt of the stream's end.
class ClientStreamHandler : public CallHandler {
 public:
  using CallHandler::CallHandler;

  bool Advance() override {
    if (call_ == nullptr) {
      TakeRequest();
    } else if (wanted_) {
      Feed();
    }
    return false;
  }
  void OnInputWanted() override {
    wanted_ = true;
    watch_.EndWait();
    stream_->Resume();
  }
  void ReviewCaller() override {
    if (Review()) return;
    if (call_ == nullptr) return Refuse();
    if (!ended_) return CutOff(Refusal());
    if (!std::exchange(withdrawn_, true)) return call_->Withdraw(Refusal());
    CutOff(LostOutcome());
  }
  void Abandon() override {
    if (guard_.has_value()) guard_->OnEnded();
    // A call that has all its messages counts against the sink's limits until it ends.
    if (call_ != nullptr) call_->Abandon(/*cancel=*/!ended_);
  }
  void OnPage(RelayedCall*, absl::Cord) override {}
  void OnDone(RelayedCall*, CallResult result) override {
    if (guard_.has_value()) guard_->OnEnded();
    if (result.code != absl::StatusCode::kOk) return Finish(std::move(result));
    stream_->Answer(std::move(result.body));
  }

 protected:
  std::shared_ptr<RelayedCall> call_;

 private:
  static constexpr size_t kFeedBytes = 1 << 20;
  static constexpr size_t kFeedMessagesMax = 256;

  void TakeRequest() {
    if (!HasTurn()) return;
    std::optional<absl::Cord> request = stream_->TakeFirstRequest();
    if (stream_->finished()) NewCall()->ReportRefusal(stream_->status().code());
    if (!request.has_value()) return;
    if (!MayParse(*request) || !Allows(&*request)) return Refuse();
    call_ = NewCall();
    ended_ = stream_->input().AtEnd() && stream_->input().status().ok();
    if (ended_) call_->EndInput();
    Start(call_.get(), *std::move(request));
  }
  void Feed() {
    if (!Review()) return CutOff(Refusal());
    // The connection unpacks only the next message in small steps.
    const size_t count = stream_->headers().encoding == Encoding::kZlib ? 1 : kFeedMessagesMax;
    CallInput input;
    for (size_t bytes = 0; bytes < kFeedBytes && input.messages.size() < count;) {
      std::optional<absl::Cord> message = stream_->Take();
      if (!message.has_value()) break;
      if (!MayParse(*message)) return CutOff(Refusal());
      // Each of these may begin another watch.
      if (method_.rpc == Rpc::kEtcdWatch && !Allows(&*message)) return CutOff(Refusal());
      bytes += message->size();
      input.messages.push_back(*std::move(message));
    }
    const absl::Status& status = stream_->input().status();
    if (!status.ok()) return CutOff({status.code(), std::string(status.message()), {}, {}});
    input.ended = ended_ = stream_->input().AtEnd();
    if (input.messages.empty() && !ended_) return;
    wanted_ = false;
    watch_.BeginWait(Now());
    call_->Feed(std::move(input));
  }

  bool wanted_ = false;
  bool ended_ = false;  // The sink has been sent the end.
};

// Serves kDuplex, which takes its input as a client's stream does. Only etcd's API has this shape.
class DuplexHandler final : public ClientStreamHandler {
 public:
  using ClientStreamHandler::ClientStreamHandler;

  bool Advance() override {
    stream_->BeginResponse();  // Some clients wait for the headers before they send.
    if (stream_->draining()) {
      SendAway();
    } else if (call_ == nullptr && stream_->input().AtEnd()) {
      stream_->Finish(stream_->input().status());
    } else {
      ClientStreamHandler::Advance();
    }
    return false;
  }
  // A report costs a turn. A small rest stays unreported, unless the sink waits for it.
  void OnWritten() override {
    if (unreported_cost_ < kDuplexCostMax / 2 && !call_->IsPageWaiting()) return;
    call_->ReportPagesWritten(std::exchange(unreported_cost_, 0));
  }
  void ReviewCaller() override {
    if (Review()) return;
    if (call_ == nullptr) return Refuse();
    CutOff(Refusal());
  }
  void Abandon() override {
    if (guard_.has_value()) guard_->OnEnded();
    if (call_ != nullptr) call_->Abandon(/*cancel=*/true);
  }
  void OnPage(RelayedCall*, absl::Cord page) override {
    if (!Review()) return CutOff(Refusal());
    const bool is_part = stream_->is_inside_message();
    if (method_.rpc == Rpc::kEtcdWatch && !is_part) {
      if (guard_.has_value() && IsDeniedEtcdWatch(page)) guard_->OnDenied();
      watch_.OnEtcdWatchResponse(page);
    }
    unreported_cost_ += CostOfPage(page);
    stream_->WatchRelease(page);
    is_part ? stream_->SendPart(std::move(page)) : stream_->Send(std::move(page));
    if (!stream_->finished() && stream_->unsent_bytes() == 0) OnWritten();
  }
  void OnAnnounced(uint64_t bytes) override { stream_->Announce(bytes, /*is_only=*/false); }
  void OnDone(RelayedCall*, CallResult result) override {
    NoteEnd(result);
    Finish(std::move(result));
  }

 private:
  size_t unreported_cost_ = 0;
};

// Serves kPipeline and kDialogue. A dialogue has one request under way, and its pages stay apart.
class ManyRequestsHandler final : public CallHandler {
 public:
  using CallHandler::CallHandler;

  bool Advance() override {
    stream_->BeginResponse();  // Some clients wait for the headers before they send.
    if (MayTake()) TakeRequest();
    FinishIfOver();
    return MayTake();
  }
  void OnWritten() override {
    silent_seconds_ = 0;
    ResumeIfPossible();
  }
  void ReviewCaller() override {
    if (Review()) return BeatIfSilent();
    if (unanswered_.empty()) return FinishIfOver();
    if (std::exchange(withdrawn_, true)) return CutOff(LostOutcome());
    for (const Message& message : unanswered_) message.call->Withdraw(Refusal());
  }
  void Abandon() override {
    // Operations hold memory until they end, so they must count against the sink's limits until
    // then.
    const bool cancel = method_.shape != CallShape::kPipeline;
    for (const Message& message : unanswered_) message.call->Abandon(cancel);
  }
  void OnPage(RelayedCall* call, absl::Cord page) override {
    if (method_.shape == CallShape::kDialogue) return stream_->Send(std::move(page));
    const auto message = Find(call);
    if (call->has_failed_operations()) {
      WatchWaitOf(*message);
      watch_.OnPipelinePage(Now(), page, message->request.Flatten());
    }
    const size_t answered = std::min(message->operations, CountEntries(page));
    message->operations -= answered;
    unanswered_operations_ -= answered;
    stream_->WatchRelease(page);
    stream_->SendJoinable(std::move(page));
    ResumeIfPossible();
  }
  void OnDone(RelayedCall* call, CallResult result) override {
    const auto message = Find(call);
    unanswered_bytes_ -= message->request.size();
    unanswered_operations_ -= message->operations;
    unanswered_.erase(message);
    if (DoubtOf(result) > DoubtOf(error_)) error_ = std::move(result);
    FinishIfOver();
    ResumeIfPossible();
  }

 private:
  struct Message {
    std::shared_ptr<RelayedCall> call;
    absl::Cord request;
    size_t operations = 0;  // Those that have no result yet.
  };

  std::vector<Message>::iterator Find(const RelayedCall* call) {
    return std::find_if(unanswered_.begin(), unanswered_.end(),
                        [call](const Message& message) { return message.call.get() == call; });
  }
  void UpdateWatch() override {
    if (unanswered_.empty()) return watch_.EndWait();
    WatchWaitOf(unanswered_.front());
    watch_.ReadCollectionOfPipeline(unanswered_.front().request.Flatten());
  }
  // A client that leaves many results unread holds its own operations up.
  void WatchWaitOf(const Message& message) {
    if (stream_->unsent_bytes() >= kPipelineUnsentBytesMax) return watch_.EndWait();
    watch_.BeginWait(message.call->started());
  }
  bool failed() const { return error_.code != absl::StatusCode::kOk; }
  bool MayTake() const {
    const size_t calls_max = method_.shape == CallShape::kPipeline ? kPipelineMessagesMax : 1;
    return !failed() && !refused() && stream_->input().HasMessage() && !stream_->draining() &&
           unanswered_.size() < calls_max && unanswered_bytes_ < kPipelineRequestBytesMax &&
           unanswered_operations_ < kUnansweredOperationsMax &&
           stream_->unsent_bytes() < kPipelineUnsentBytesMax;
  }
  void ResumeIfPossible() {
    if (MayTake()) stream_->Resume();
  }
  void TakeRequest() {
    std::optional<absl::Cord> request = stream_->Take();
    if (!request.has_value()) return;
    if (!MayParse(*request) || !Allows(&*request)) {
      // An unreadable message does not cost the caller a permission, so its other messages may take
      // their time.
      if (absl::IsInvalidArgument(refusal_)) error_ = ToRefusal(std::exchange(refusal_, {}));
      return;
    }
    absl::Cord response;
    const bool served = ServeDirectly(&*request, &response);
    if (!response.empty()) stream_->SendJoinable(std::move(response));
    if (served) return;
    request->Flatten();  // The event loop would do so too, and now shares these bytes.
    unanswered_.push_back({NewCall(number_), *request, CountEntries(*request)});
    const Message& message = unanswered_.back();
    unanswered_bytes_ += message.request.size();
    unanswered_operations_ += message.operations;
    Start(message.call.get(), *std::move(request));
  }
  // A bad or refused message also waits for the answers to all others. Its refusal tells the client
  // that what is still unanswered was not executed.
  void FinishIfOver() {
    if (!unanswered_.empty()) return;
    if (failed()) return Finish(error_);
    if (refused()) return Refuse();
    if (stream_->input().AtEnd()) return stream_->Finish(stream_->input().status());
    if (stream_->draining()) stream_->Finish(NodeStops());
  }

  const uint64_t number_ = NewStreamNumber();
  CallResult error_;  // It ends the stream when all messages that were taken are answered.
  std::vector<Message> unanswered_;
  size_t unanswered_operations_ = 0;
  size_t unanswered_bytes_ = 0;
};

}  // namespace

std::unique_ptr<StreamHandler> MakeCallHandler(ServerStream* stream, const MethodTraits& method,
                                               OpenCalls* calls, DirectServer* direct,
                                               ExecutorGuard* guard) {
  if (method.of_etcd) {
    if (absl::Status unserved = RefuseIfUnserved(*method.rpc); !unserved.ok()) {
      stream->Finish(std::move(unserved));
      return nullptr;
    }
    if (IsRepeatable(method)) stream->MarkAsRepeatable();
  } else if (method.path == kKeyspaceLoadPath) {
    stream->AllowMessagesOf(kKeyspaceLoadBytesMax);
  }
  if (method.of_etcd || WritesMetrics(method)) stream->MarkAsForeign();
  if (!stream->TakePlace(method.endless)) return nullptr;
  std::unique_ptr<CallHandler> handler;
  if (method.shape == CallShape::kUnary || method.shape == CallShape::kServerStream) {
    handler = std::make_unique<OneRequestHandler>(stream, method, calls, direct);
  } else if (method.shape == CallShape::kClientStream) {
    handler = std::make_unique<ClientStreamHandler>(stream, method, calls, direct);
  } else if (method.shape == CallShape::kDuplex) {
    handler = std::make_unique<DuplexHandler>(stream, method, calls, direct);
  } else {
    handler = std::make_unique<ManyRequestsHandler>(stream, method, calls, direct);
  }
  if (guard == nullptr) {
    if (method.of_etcd) handler->MeetEtcdUser();
  } else if (IsProbe(*stream, *method.rpc)) {
    stream->MarkAsProbe(kProbeBytesMax);
  } else if (!handler->Admit(guard)) {
    return nullptr;
  }
  return handler;
}

}  // namespace rasputin::server
