// See change_calls.h.

#include "client/internal/change_calls.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "client/internal/attempts.h"
#include "client/internal/change_cursor.h"
#include "client/internal/grpc_error.h"
#include "client/internal/request_stamp.h"
#include "client/internal/response_stream.h"
#include "client/status.h"
#include "rasputin/change/v1/change.grpc.pb.h"

namespace rasputin::client {
namespace {

using change::v1::ChangeService;
using change::v1::SubscribeRequest;
using change::v1::SubscribeResponse;
using Clock = std::chrono::steady_clock;
using Take = std::function<bool(const SubscribeResponse&)>;

constexpr char kSubscribePath[] = "/rasputin.change.v1.ChangeService/Subscribe";
// With less time left, a watch does not ask again.
constexpr auto kWatchTimeMin = std::chrono::milliseconds(50);
// The subscribers of a failed node spread their return over this time.
constexpr uint64_t kResumePauseMaxMs = 100;

// An attempt takes half of the deadline at most, so that a second node gets its turn.
CallPlan PlanOfWaiting(const ClientOptions& options, const WaitOptions& wait) {
  CallPlan plan;
  plan.recent_method = true;
  plan.attempt_time_max = std::min(options.silence_max, options.deadline / 2);
  plan.wait = wait;
  return plan;
}

class Subscription {
 public:
  Subscription(Caller* caller, SubscribeRequest request, const WaitOptions& wait)
      : caller_(caller), request_(std::move(request)), wait_(wait), cursor_(request_.after()) {}

  absl::Status Run(const Take& take) {
    absl::Status status = Open();
    while (status.ok()) {
      const absl::StatusOr<bool> ready = cursor_.Take(&response_);
      if (!ready.ok()) return ready.status();
      if (*ready && !take(response_)) break;
      const grpc::Status read = stream_->Read(
          std::min<Clock::duration>(caller_->options().silence_max, wait_.until - Clock::now()),
          &response_);
      if (wait_.IsCancelled()) return CancelledByCaller();
      if (wait_.IsOver()) break;
      if (!read.ok()) {
        status = Resume(ToAbslStatus(ErrorOf(read)));
      } else if (!response_.partial()) {
        failing_since_.reset();
      }
    }
    return status;
  }

 private:
  // Finds a node that gives a first response.
  absl::Status Open() {
    const absl::StatusOr<uint64_t> after = cursor_.BeginStream();
    if (!after.ok()) return after.status();
    request_.set_after(*after);
    return caller_->Call(PlanOfWaiting(caller_->options(), wait_),
                         [this](const Caller::Channel& channel, grpc::ClientContext* attempt) {
                           // The stream has a context of its own, because it outlives the attempt's
                           // deadline.
                           stream_.emplace(channel, kSubscribePath, request_, wait_.cancellation);
                           return stream_->Read(
                               attempt->deadline() - std::chrono::system_clock::now(), &response_);
                         });
  }

  // Even a refusal may concern only the old stream, whose credentials have since been renewed.
  absl::Status Resume(const absl::Status& error) {
    if (HistoryIsGone(error) || absl::IsNotFound(error) || absl::IsInvalidArgument(error)) {
      return error;
    }
    if (!failing_since_.has_value()) failing_since_ = Clock::now();
    if (Clock::now() - *failing_since_ > caller_->options().deadline) return error;
    caller_->MoveOnFrom(stream_->channel());
    wait_.Pause(std::chrono::milliseconds(RandomId() % kResumePauseMaxMs));
    return Open();
  }

  Caller* const caller_;
  SubscribeRequest request_;
  const WaitOptions wait_;
  ChangeCursor cursor_;
  SubscribeResponse response_;
  std::optional<ResponseStream<SubscribeResponse>> stream_;
  // Since then, no stream has got beyond its first response.
  std::optional<Clock::time_point> failing_since_;
};

}  // namespace

absl::Status RunSubscribe(Caller* caller, SubscribeRequest request, const Take& take,
                          WaitOptions wait) {
  wait.until = std::min(wait.until, caller->options().ends_at);
  return Subscription(caller, std::move(request), wait).Run(take);
}

absl::StatusOr<change::v1::WatchResponse> RunWatch(Caller* caller, change::v1::WatchRequest request,
                                                   WaitOptions wait) {
  wait.until = std::min(wait.until, caller->options().ends_at);
  CallPlan plan = PlanOfWaiting(caller->options(), wait);
  change::v1::WatchResponse response;
  const auto attempt = [&](const Caller::Channel& channel, grpc::ClientContext* context) {
    change::v1::WatchResponse answer;
    grpc::Status status = ChangeService::NewStub(channel)->Watch(context, request, &answer);
    if (status.ok()) response = answer;
    // "From now on" must not begin again after a failure, which could hide a change. A watch from
    // the lowest version may only report one too many.
    request.set_after(std::max<uint64_t>({request.after(), response.version(), 1}));
    return status;
  };
  for (bool answered = false;; answered = true) {
    const bool last = wait.until - Clock::now() <= *plan.attempt_time_max;
    const absl::Status status = caller->Call(plan, attempt);
    const bool ran_out = answered && last && absl::IsDeadlineExceeded(status);
    if (!status.ok() && !ran_out) return status;
    if (response.changed()) return response;
    if (ran_out || wait.until - Clock::now() < kWatchTimeMin) break;
  }
  wait.Pause(wait.until - Clock::now());
  return response;
}

}  // namespace rasputin::client
