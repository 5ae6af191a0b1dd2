// See change_calls.h.

#include "client/internal/change_calls.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "client/internal/change_cursor.h"
#include "client/internal/lasting_stream.h"
#include "rasputin/change/v1/change.grpc.pb.h"

namespace rasputin::client {
namespace {

using change::v1::ChangeService;
using change::v1::SubscribeRequest;
using change::v1::SubscribeResponse;
using Clock = std::chrono::steady_clock;

constexpr char kSubscribePath[] = "/rasputin.change.v1.ChangeService/Subscribe";
// With less time left, a watch does not ask again.
constexpr auto kWatchTimeMin = std::chrono::milliseconds(50);
// The answer of a far node may miss a call that is shorter than this [L-13].
constexpr auto kFarWatchTime = std::chrono::seconds(1);

class Subscription : public Reader<SubscribeResponse> {
 public:
  Subscription(Caller caller, SubscribeRequest request, const WaitOptions& wait)
      : stream_(std::move(caller), kSubscribePath, wait),
        request_(std::move(request)),
        cursor_(request_.after()) {}

 private:
  using Event = LastingStream<SubscribeResponse>::Event;

  absl::StatusOr<bool> Read(SubscribeResponse* response) override {
    while (true) {
      const absl::StatusOr<Event> event =
          std::exchange(opened_, true) ? stream_.Read(response) : Event::kBreak;
      if (!event.ok()) return event.status();
      if (*event == Event::kEndOfWait) return false;
      if (*event == Event::kBreak) {
        if (absl::Status opened = Open(response); !opened.ok()) return opened;
      }
      if (!response->history().empty()) request_.set_history(response->history());
      absl::StatusOr<bool> ready = cursor_.Take(response);
      response->set_history(request_.history());
      // A partial response is ready only if its mark has risen.
      if (*event == Event::kResponse && ready.value_or(false)) stream_.OnProgress();
      if (ready.value_or(true)) return ready;
    }
  }

  absl::Status Open(SubscribeResponse* first) {
    const absl::StatusOr<uint64_t> after = cursor_.BeginStream();
    if (!after.ok()) return after.status();
    request_.set_after(*after);
    // A node that does not know the field belongs to a cluster without baselines, and its stream
    // breaks before the cluster version reaches 16.
    SubscribeRequest plain = request_;
    plain.clear_baselines();
    return stream_.Open(stream_.Plan(), request_, first, request_.baselines() ? &plain : nullptr);
  }

  LastingStream<SubscribeResponse> stream_;
  SubscribeRequest request_;
  ChangeCursor cursor_;
  bool opened_ = false;
};

}  // namespace

std::unique_ptr<Reader<SubscribeResponse>> OpenChanges(Caller caller, SubscribeRequest request,
                                                       const WaitOptions& wait) {
  return std::make_unique<Subscription>(std::move(caller), std::move(request), wait);
}

absl::StatusOr<change::v1::WatchResponse> RunWatch(const Caller& caller,
                                                   change::v1::WatchRequest request,
                                                   WaitOptions wait) {
  wait.until = std::min(wait.until, caller.options().ends_at);
  const CallPlan plan = PlanOfWaiting(caller.options(), wait);
  change::v1::WatchResponse response;
  bool answered = false;
  const auto attempt = [&](const Caller::Channel& channel, grpc::ClientContext* context) {
    const bool is_short = wait.until - Clock::now() <
                          std::min<Clock::duration>(kFarWatchTime, *plan.attempt_time_max);
    change::v1::WatchResponse answer;
    grpc::Status status = ChangeService::NewStub(channel)->Watch(context, request, &answer);
    if (status.ok()) response = answer;
    if (!response.history().empty()) request.set_history(response.history());
    // The earlier answer still holds, and the node is not to blame.
    if (answered && is_short && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      return grpc::Status::OK;
    }
    // "From now on" must not begin again after a failure, which could hide a change. A watch from
    // the lowest version may only report one too many.
    request.set_after(std::max<uint64_t>({request.after(), response.version(), 1}));
    return status;
  };
  for (;; answered = true) {
    const bool last = wait.until - Clock::now() <= *plan.attempt_time_max;
    const absl::Status status = caller.Call(plan, attempt);
    const bool ran_out = answered && last && absl::IsDeadlineExceeded(status);
    if (!status.ok() && !ran_out) return status;
    if (response.changed()) return response;
    if (ran_out || wait.until - Clock::now() < kWatchTimeMin) break;
  }
  wait.Pause(wait.until - Clock::now());
  return response;
}

}  // namespace rasputin::client
