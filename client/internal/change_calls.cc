// See change_calls.h.

#include "client/internal/change_calls.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/internal/acknowledger.h"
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

absl::Status CheckStart(const SubscribeRequest& request) {
  const bool has_position = !request.position().empty();
  if (!request.name().empty() && (has_position || request.after() != 0)) {
    return InvalidRequestError(
        "a named subscriber goes on behind its stored position; leave out the position or version");
  }
  if (has_position && request.after() != 0) {
    return InvalidRequestError("give either a position or a version to begin after, not both");
  }
  return CheckPositionText(request.position());
}

class ChangeStream : public Subscription {
 public:
  ChangeStream(const Caller& caller, SubscribeRequest request, const WaitOptions& wait)
      : stream_(caller, kSubscribePath, wait),
        request_(std::move(request)),
        cursor_(request_.after()),
        takes_older_nodes_(caller.options().subscribes_at_older_nodes) {
    if (!request_.name().empty()) named_.emplace(caller, request_.collection(), request_.name());
  }

  std::string Receipt() const override { return named_.has_value() ? named_->receipt() : ""; }

  absl::Status Acknowledge(const std::string& receipt) override {
    if (!named_.has_value()) {
      return UnmetConditionError(
          "only a subscription with a name can be acknowledged; save its position yourself");
    }
    return named_->Mark(receipt, stream_.wait());
  }

  absl::Status Flush() override { return named_.has_value() ? named_->Flush() : absl::OkStatus(); }

 private:
  using Event = LastingStream<SubscribeResponse>::Event;

  absl::StatusOr<bool> Read(SubscribeResponse* response) override {
    if (!opened_) {
      if (absl::Status valid = CheckStart(request_); !valid.ok()) return valid;
    } else if (named_.has_value()) {
      if (absl::Status sent = named_->SendIfDue(stream_.wait()); !sent.ok()) return sent;
    }
    while (true) {
      const absl::StatusOr<Event> event =
          std::exchange(opened_, true) ? stream_.Read(response) : Event::kBreak;
      if (!event.ok()) return event.status();
      if (*event == Event::kEndOfWait) return false;
      if (*event == Event::kBreak) {
        if (absl::Status opened = Open(response); !opened.ok()) return opened;
      }
      if (response->position().empty() && !takes_older_nodes_) {
        return api::Because(
            api::Reason::kNodeTooOld,
            UnmetConditionError(absl::StrCat("the node gives no positions; ", kUpgradeAdvice)));
      }
      if (!response->history().empty()) request_.set_history(response->history());
      absl::StatusOr<bool> ready = cursor_.Take(response);
      response->set_history(request_.history());
      // A partial response is ready only if its mark has risen.
      if (*event == Event::kResponse && ready.value_or(false)) stream_.OnProgress();
      if (named_.has_value() && ready.value_or(false)) named_->Deliver(*response);
      if (ready.value_or(true)) return ready;
    }
  }

  absl::Status Open(SubscribeResponse* first) {
    const absl::StatusOr<uint64_t> mark = cursor_.BeginStream();
    if (!mark.ok()) return mark.status();
    // Without a mark, nothing has come yet, and the request still says where to begin.
    SubscribeRequest by_version = request_;
    if (*mark != 0) {
      by_version.clear_position();
      by_version.set_after(*mark);
    }
    SubscribeRequest request = by_version;
    if (!cursor_.position().empty()) {
      request.clear_after();
      request.clear_history();
      request.set_position(cursor_.position());
    }
    // A node that does not know baselines belongs to a cluster without them, and its stream breaks
    // before the cluster version reaches 16. Only a history lets it notice a foreign version.
    SubscribeRequest for_old_node = request_.history().empty() ? request : by_version;
    for_old_node.clear_baselines();
    const bool has_older_form =
        request.baselines() || (takes_older_nodes_ && request.name().empty() &&
                                request.position() != for_old_node.position());
    return stream_.Open(stream_.Plan(), request, first, has_older_form ? &for_old_node : nullptr);
  }

  LastingStream<SubscribeResponse> stream_;
  SubscribeRequest request_;
  ChangeCursor cursor_;
  const bool takes_older_nodes_;
  bool opened_ = false;
  std::optional<Acknowledger> named_;
};

}  // namespace

absl::Status CheckPositionText(const std::string& position) {
  if (position.empty() || position.find_first_not_of("0123456789") != std::string::npos) {
    return absl::OkStatus();
  }
  return InvalidRequestError(
      "a number is not a position, because it does not name its cluster; save the `position` of "
      "what you have processed, and pass that");
}

std::unique_ptr<Subscription> OpenChanges(const Caller& caller, SubscribeRequest request,
                                          const WaitOptions& wait) {
  return std::make_unique<ChangeStream>(caller, std::move(request), wait);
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
