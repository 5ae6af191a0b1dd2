// A stream that outlasts connections and nodes, as subscriptions and reads of logs need it.
//
// Its owner keeps the place, and gives the request for each new stream. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_LASTING_STREAM_H_
#define RASPUTIN_CLIENT_INTERNAL_LASTING_STREAM_H_

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/internal/attempts.h"
#include "client/internal/caller.h"
#include "client/internal/either_cancellation.h"
#include "client/internal/fork_guard.h"
#include "client/internal/grpc_error.h"
#include "client/internal/request_stamp.h"
#include "client/internal/response_stream.h"
#include "client/status.h"

namespace rasputin::client {

// An attempt takes half of the deadline at most, so that a second node gets its turn.
inline CallPlan PlanOfWaiting(const ClientOptions& options, const WaitOptions& wait) {
  CallPlan plan;
  plan.attempt_time_max = std::min(options.silence_max, options.deadline / 2);
  plan.wait = wait;
  plan.waiting = true;
  return plan;
}

template <typename Response>
class LastingStream {
 public:
  enum class Event : uint8_t { kResponse, kBreak, kEndOfWait };

  LastingStream(Caller caller, const char* path, const WaitOptions& wait)
      : caller_(std::move(caller)),
        path_(path),
        cancellation_(caller_.cancellation(), wait.cancellation),
        wait_{cancellation_.get(), std::min(wait.until, caller_.options().ends_at)} {}

  CallPlan Plan() const { return PlanOfWaiting(caller_.options(), wait_); }
  const WaitOptions& wait() const { return wait_; }

  // Finds a node that gives a first response. Only a node that refuses `request` as invalid gets
  // `for_old_node`.
  absl::Status Open(const CallPlan& plan, const google::protobuf::MessageLite& request,
                    Response* first, const google::protobuf::MessageLite* for_old_node = nullptr) {
    return caller_.Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* attempt) {
      const auto begin = [&](const google::protobuf::MessageLite& sent) {
        // The stream has a context of its own, because it outlives the attempt's deadline.
        stream_.reset(new ResponseStream<Response>(channel, path_, sent, wait_.cancellation,
                                                   caller_.options().cluster_id));
        return stream_->Read(attempt->deadline() - std::chrono::system_clock::now(), first);
      };
      const grpc::Status status = begin(request);
      const bool is_invalid = status.error_code() == grpc::StatusCode::INVALID_ARGUMENT;
      return is_invalid && for_old_node != nullptr ? begin(*for_old_node) : status;
    });
  }

  // Open must have succeeded, and must be called again after a break.
  absl::StatusOr<Event> Read(Response* response) {
    if (absl::Status usable = stream_.get_deleter().Check(); !usable.ok()) return usable;
    const grpc::Status read = stream_->Read(
        std::min<Clock::duration>(caller_.options().silence_max, wait_.until - Clock::now()),
        response);
    if (wait_.IsCancelled()) return CancelledByCaller();
    if (wait_.IsOver()) return Event::kEndOfWait;
    if (read.ok()) return Event::kResponse;
    // Even a refusal may concern only the old stream, whose credentials have since been renewed.
    const absl::Status error = ToAbslStatus(ErrorOf(read));
    if (absl::IsOutOfRange(error) || absl::IsNotFound(error) || absl::IsInvalidArgument(error)) {
      return error;
    }
    // A second node gets its turn, but waiting does not fill a gap.
    if (absl::IsDataLoss(error) && std::exchange(has_met_loss_, true) && ends_at_loss_)
      return error;
    if (!failing_since_.has_value()) failing_since_ = Clock::now();
    if (Clock::now() - *failing_since_ > caller_.options().deadline) return error;
    caller_.MoveOnFrom(stream_->channel());
    wait_.Pause(std::chrono::milliseconds(RandomId() % kReturnPauseMaxMs));
    return Event::kBreak;
  }

  // Notes that a stream has got beyond its first response.
  void OnProgress() {
    failing_since_.reset();
    has_met_loss_ = false;
  }
  // Makes the second DATA_LOSS without progress final.
  void EndAtLoss() { ends_at_loss_ = true; }

 private:
  using Clock = std::chrono::steady_clock;

  // The readers of a failed node spread their return over this time.
  static constexpr uint64_t kReturnPauseMaxMs = 100;

  const Caller caller_;
  const char* const path_;
  const EitherCancellation cancellation_;
  const WaitOptions wait_;
  ForkGuarded<ResponseStream<Response>> stream_;
  std::optional<Clock::time_point> failing_since_;  // There has been no progress since then.
  bool has_met_loss_ = false;
  bool ends_at_loss_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_LASTING_STREAM_H_
