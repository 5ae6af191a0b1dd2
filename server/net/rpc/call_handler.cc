// See call_handler.h.

#include "server/net/rpc/call_handler.h"

#include <algorithm>
#include <string>

#include "server/net/rpc/port_memo.h"
#include "server/net/transport/event_queue.h"

namespace rasputin::server {
namespace {

// By default, nginx and HAProxy cut a stream that is silent for 60 s. Pings do not count there.
constexpr int kSilentSecondsMax = 20;
constexpr absl::string_view kFollowRangesPath = "/rasputin.admin.v1.DirectoryService/FollowRanges";

// Over HTTP, the answer to a remote read of Prometheus comes in parts.
CallShape ShapeAt(const ServerStream& stream, const MethodTraits& method) {
  return method.rpc == Rpc::kRemoteStorageReadPrometheus && !stream.headers().is_grpc
             ? CallShape::kServerStream
             : method.shape;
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

}  // namespace

CallHandler::CallHandler(ServerStream* stream, const MethodTraits& method,
                         const ExecutorParts& executor)
    : stream_(stream),
      method_(method),
      shape_(ShapeAt(*stream, method)),
      calls_(executor.calls),
      direct_(executor.direct),
      rates_(executor.rates),
      has_heartbeats_(method.shape == CallShape::kPipeline ||
                      (method.endless && method.path == kFollowRangesPath)) {
  if (has_heartbeats_) stream_->ReviewEverySecond();
}

void CallHandler::BeatIfSilent() {
  if (!has_heartbeats_ || ++silent_seconds_ < kSilentSecondsMax) return;
  silent_seconds_ = 0;
  if (stream_->unsent_bytes() == 0) stream_->Send(absl::Cord());
}

void CallHandler::SendAway() {
  if (method_.of_etcd) return CutOff(EtcdRefusal(EtcdError::kStopped));
  Abandon();
  stream_->Finish(NodeStops());
}

void CallHandler::SendStatus(CallResult result) {
  DropHeld();
  if (WritesMetrics(method_))
    result = WordForSender(std::move(result), guard_.has_value() && guard_->AwaitsPermissions());
  if (method_.of_etcd && IsRetriedByEtcd(method_)) result = ToRetriedEtcdResult(std::move(result));
  stream_->Finish(absl::Status(result.code, result.message), std::move(result.details));
}

// The time of the last round is near enough, and costs no reading of the clock.
void CallHandler::Count(const ClientRates::Counts& counts) {
  const consensus::Instant now = stream_->queue()->round_began();
  if (!rates_->Has(place_)) {
    const absl::string_view user = guard_.has_value() ? guard_->user() : absl::string_view();
    ClientRates::Place& last = PortMemo::Of(stream_)->place_in_rates;
    place_ = last = rates_->Find(now, last,
                                 {stream_->remote().address, user, stream_->client().user_agent,
                                  stream_->headers().labels.tag()});
  }
  rates_->Add(now, place_, counts);
}

size_t CallHandler::CountRequest(const absl::Cord& request) {
  size_t operations = 1;
  if (shape_ == CallShape::kPipeline) {
    operations = CountEntries(request);
  } else if (method_.rpc.has_value()) {
    operations = CountOperations(*method_.rpc, request);
  }
  open_operations_ += operations;
  Count({.operations = operations, .bytes = request.size()});
  return operations;
}

void CallHandler::CountAnswer(size_t operations, size_t bytes, size_t errors) {
  open_operations_ -= std::min(open_operations_, operations);
  Count({.bytes = bytes, .errors = errors});
  if (limit_ != nullptr) limit_->OnAnswered(Now(), operations, bytes);
}

void CallHandler::CountLate(const absl::Cord& response) {
  const size_t operations = method_.rpc ? CountLateOperations(*method_.rpc, response) : 0;
  if (operations == 0) return;
  Count({.operations = operations});
  if (limit_ != nullptr) limit_->OnLateOperations(Now(), operations);
}

void CallHandler::CountPage(size_t bytes) {
  const consensus::Instant now = Now();
  Count({});
  // Another thread may write the pages of a stream for long, while its executor has no round.
  rates_->Add(now, place_, {.bytes = bytes});
  if (guard_.has_value() && FollowLimit()) paused_until_ = limit_->OnPage(now, bytes);
}

void CallHandler::CountFailure() {
  const size_t open = std::exchange(open_operations_, 0);
  Count({.operations = open == 0 ? 1u : 0u, .errors = std::max<size_t>(open, 1)});
}

bool CallHandler::FollowLimit() {
  const type::v1::RateLimit* const limit = guard_->limit();
  if (limit == nullptr || !IsLimited(*method_.rpc)) return false;
  if (limit_ == nullptr) {
    limit_ =
        std::make_unique<StreamLimit>(guard_->user_limits(), Now(), std::string(guard_->user()),
                                      *method_.rpc, stream_->deadline());
  }
  limit_->Follow(*limit);
  return true;
}

bool CallHandler::HoldIfLimited(absl::Cord* request) {
  // etcd's clients take the refusal of a stream of watches for an outage, so only its pages wait.
  if (shape_ == CallShape::kDuplex || !FollowLimit()) {
    limited_for_ = {};
    return false;
  }
  StreamLimit::Outcome outcome =
      shape_ == CallShape::kPipeline
          ? limit_->OfferPipeline(Now(), std::move(*request))
          : limit_->Offer(Now(), std::move(*request), shape_ == CallShape::kServerStream);
  Count({.limited = outcome.delayed + outcome.refused});
  if (outcome.delayed > 0) stream_->ReleaseRoom();
  if (outcome.refused == 0) return true;
  // An operator has asked for these refusals, so they are neither errors nor troubles.
  if (shape_ == CallShape::kPipeline) {
    stream_->SendJoinable(std::move(outcome.refusal.body));
  } else if (method_.of_etcd) {
    SendStatus(EtcdRefusal(EtcdError::kTooManyRequests, outcome.refusal.message));
  } else {
    SendStatus(std::move(outcome.refusal));
  }
  return true;
}

std::optional<absl::Cord> CallHandler::TakeHeld() {
  if (!is_holding()) return std::nullopt;
  std::optional<StreamLimit::Request> request = limit_->TakeDue(Now());
  if (!request.has_value()) {
    stream_->ResumeAt(limit_->due());
    return std::nullopt;
  }
  limited_for_ = request->waited;
  // The reviews of a call that waits do not look at its request.
  if (!Allows(&request->message)) return std::nullopt;
  return std::move(request->message);
}

void CallHandler::DropHeld() {
  if (is_holding()) limit_->Drop(Now());
}

bool CallHandler::IsPaused() {
  if (paused_until_.has_value() && *paused_until_ <= Now()) paused_until_.reset();
  if (paused_until_.has_value()) stream_->ResumeAt(*paused_until_);
  return paused_until_.has_value();
}

}  // namespace rasputin::server
