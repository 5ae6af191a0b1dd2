// Implements call_handlers.h with handlers for a single request, a client's stream and a duplex.

#include "server/net/rpc/call_handlers.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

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
#include "server/net/rpc/many_requests_handler.h"
#include "server/net/rpc/port_memo.h"
#include "server/net/rpc/stream_guard.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// A request for health holds at most the name of a service.
constexpr size_t kProbeBytesMax = 1 << 10;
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
      is_holding() ? ServeHeld() : TakeRequest();
    } else if (owes_report_) {
      OnWritten();
    }
    return false;
  }
  void OnWritten() override {
    silent_seconds_ = 0;
    owes_report_ = IsPaused();
    if (owes_report_) return;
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
    CountPage(page.size());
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
    size_t errors = 0;
    if (method_.rpc == Rpc::kKvBatch) errors = watch_.OnBatchResponse(Now(), result.body);
    CountAnswer(operations_, result.body.size(), errors);
    if (!in_parts_) CountLate(result.body);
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
      CountFailure();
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
      CountAnswer(CountRequest(*request), answer->body.size());
      return stream_->Answer(std::move(answer->body));
    }
    Hold(&*request) ? ServeHeld() : Serve(*std::move(request));
  }
  void ServeHeld() {
    std::optional<absl::Cord> request = TakeHeld();
    if (request.has_value()) return Serve(*std::move(request));
    if (refused()) Refuse();
  }
  void Serve(absl::Cord request) {
    operations_ = CountRequest(request);
    absl::Cord response;
    if (ServeDirectly(&request, &response)) {
      CountAnswer(operations_, response.size());
      return stream_->Answer(std::move(response));
    }
    watch_.ReadCollection(request);
    if (PassesWindow(method_, request))
      window_ = PortMemo::Of(stream_)->WindowOf(*method_.rpc, watch_.collection());
    if (window_ == nullptr || window_->Enter(Now(), stream_->deadline(), this))
      return Begin(std::move(request));
    stage_ = Stage::kWaits;
    request_ = std::move(request);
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
  size_t operations_ = 0;
  bool in_parts_ = false;
  bool owes_report_ = false;  // A page is written, but the next one must wait.
};

// Serves kClientStream. The call has no effect before the sink has learnt of the stream's end.
class ClientStreamHandler : public CallHandler {
 public:
  using CallHandler::CallHandler;

  bool Advance() override {
    if (call_ == nullptr) {
      is_holding() ? BeginHeld() : TakeRequest();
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
    CountAnswer(1, result.body.size());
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
    if (stream_->finished()) {
      CountFailure();
      NewCall()->ReportRefusal(stream_->status().code());
    }
    if (!request.has_value()) return;
    if (!MayParse(*request) || !Allows(&*request)) return Refuse();
    Hold(&*request) ? BeginHeld() : Begin(*std::move(request));
  }
  void BeginHeld() {
    std::optional<absl::Cord> request = TakeHeld();
    if (request.has_value()) return Begin(*std::move(request));
    if (refused()) Refuse();
  }
  void Begin(absl::Cord request) {
    CountRequest(request);
    call_ = NewCall();
    ended_ = stream_->input().AtEnd() && stream_->input().status().ok();
    if (ended_) call_->EndInput();
    Start(call_.get(), std::move(request));
  }
  void Feed() {
    if (!Review()) return CutOff(Refusal());
    // The requests of a duplex are small, and may be what its client needs to go on reading.
    if (shape_ != CallShape::kDuplex && IsPaused()) return;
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
      // Each message of a duplex is an operation, such as the renewal of a lease.
      shape_ == CallShape::kDuplex ? CountAnswer(CountRequest(*message), 0)
                                   : CountPage(message->size());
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
      if (owes_report_ && stream_->unsent_bytes() == 0) OnWritten();
      ClientStreamHandler::Advance();
    }
    return false;
  }
  // A report costs a turn. A small rest stays unreported, unless the sink waits for it.
  void OnWritten() override {
    owes_report_ = IsPaused();
    if (owes_report_) return;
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
    CountPage(page.size());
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
  bool owes_report_ = false;  // Pages are written, but the next one must wait.
};

}  // namespace

std::unique_ptr<StreamHandler> MakeCallHandler(ServerStream* stream, const MethodTraits& method,
                                               const ExecutorParts& executor) {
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
    handler = std::make_unique<OneRequestHandler>(stream, method, executor);
  } else if (method.shape == CallShape::kClientStream) {
    handler = std::make_unique<ClientStreamHandler>(stream, method, executor);
  } else if (method.shape == CallShape::kDuplex) {
    handler = std::make_unique<DuplexHandler>(stream, method, executor);
  } else {
    handler = MakeManyRequestsHandler(stream, method, executor);
  }
  if (executor.guard == nullptr) {
    if (method.of_etcd) handler->MeetEtcdUser();
  } else if (IsProbe(*stream, *method.rpc)) {
    stream->MarkAsProbe(kProbeBytesMax);
  } else if (!handler->Admit(executor.guard)) {
    return nullptr;
  }
  return handler;
}

}  // namespace rasputin::server
