// What the handlers of all shapes of calls have in common; see call_handlers.h.
//
// It checks the caller, counts what the client does, and applies the limit of its user. A handler
// belongs to the socket side of its stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_CALL_HANDLER_H_
#define RASPUTIN_SERVER_NET_RPC_CALL_HANDLER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/front/access/request_check.h"
#include "server/front/ports/ports.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/net/rpc/call_watch.h"
#include "server/net/rpc/client_rates.h"
#include "server/net/rpc/etcd_refusals.h"
#include "server/net/rpc/etcd_users.h"
#include "server/net/rpc/method_traits.h"
#include "server/net/rpc/relayed_call.h"
#include "server/net/rpc/request_weight.h"
#include "server/net/rpc/server_call.h"
#include "server/net/rpc/stream_guard.h"
#include "server/net/rpc/stream_limit.h"
#include "server/net/transport/server_stream.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {

// What the handlers of one executor work with. All of it must outlive them.
struct ExecutorParts {
  OpenCalls* calls = nullptr;
  ClientRates* rates = nullptr;
  // These two may be null.
  DirectServer* direct = nullptr;
  ExecutorGuard* guard = nullptr;
};

inline absl::Status NodeStops() {
  return absl::UnavailableError("the node stops; open the stream again at another node");
}

class CallHandler : public StreamHandler, public RelayedCall::Receiver {
 public:
  CallHandler(ServerStream* stream, const MethodTraits& method, const ExecutorParts& executor);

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
    // Leaving is the usual end of a stream of answers.
    const bool reads_on = method_.endless || shape_ == CallShape::kServerStream;
    if (!reads_on && (open_operations_ > 0 || shape_ == CallShape::kUnary)) CountFailure();
    DropHeld();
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
  void BeatIfSilent();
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
    if (results.empty()) return !refused();
    const size_t denied = CountEntries(results);
    Count({.operations = denied, .bytes = results.size(), .errors = denied});
    stream_->SendJoinable(std::move(results));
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
    call->limited_for = limited_for_;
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
  void SendAway();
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
    if (result.code != absl::StatusCode::kOk) CountFailure();
    SendStatus(std::move(result));
  }

  // The following methods count for the client's group, and settle with the limit of its user.
  // Must be told of each request that is about to be served. Returns its operations.
  size_t CountRequest(const absl::Cord& request);
  // `errors` are among the `operations`.
  void CountAnswer(size_t operations, size_t bytes, size_t errors = 0);
  // Counts the operations that only the answer to a single request shows.
  void CountLate(const absl::Cord& response);
  // Counts a further message of a long call, in either direction. A pause may follow.
  void CountPage(size_t bytes);
  // Counts the operations without an answer as failed, or else the call itself.
  void CountFailure();

  // [T-140] Returns false if the request may be served at once, because its caller has no limit.
  // Otherwise the request is held for TakeHeld, or refused. That ends any stream but a pipeline.
  bool Hold(absl::Cord* request) { return guard_.has_value() && HoldIfLimited(request); }
  bool is_holding() const {
    return limit_ != nullptr && limit_->due() != consensus::Instant::max();
  }
  // Returns the next request that is due, unless the caller is refused by then. If it is too early,
  // the handler is advanced later.
  std::optional<absl::Cord> TakeHeld();
  void DropHeld();
  // Returns whether the next page must wait. The handler is then advanced later.
  bool IsPaused();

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
  void SendStatus(CallResult result);
  void Count(const ClientRates::Counts& counts);
  // Returns false if no limit applies to the stream. Otherwise `limit_` follows it.
  bool FollowLimit();
  bool HoldIfLimited(absl::Cord* request);

  OpenCalls* const calls_;
  DirectServer* const direct_;
  ClientRates* const rates_;
  ClientRates::Place place_;
  size_t open_operations_ = 0;          // They are counted, but their outcome is not.
  std::unique_ptr<StreamLimit> limit_;  // It is null until the caller has a limit.
  consensus::Duration limited_for_{};   // The request that was taken last has waited so long.
  std::optional<consensus::Instant> paused_until_;
  const bool has_heartbeats_;
  bool has_too_many_entries_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CALL_HANDLER_H_
