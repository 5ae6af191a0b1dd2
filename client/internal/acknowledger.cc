// See acknowledger.h.

#include "client/internal/acknowledger.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/internal/attempt_judge.h"
#include "client/internal/error_table.h"
#include "client/internal/grpc_error.h"
#include "client/status.h"
#include "rasputin/change/v1/change.grpc.pb.h"

namespace rasputin::client {
namespace {

constexpr auto kAcknowledgeInterval = std::chrono::seconds(1);

}  // namespace

Acknowledger::Acknowledger(Caller caller, const std::string& collection, const std::string& name)
    : caller_(std::move(caller)) {
  marked_.set_collection(collection);
  marked_.set_name(name);
}

Acknowledger::~Acknowledger() {
  if (refused_ || marked_.position() == stored_) return;
  // After a failure, the changes since the stored position come again.
  TryOnce(caller_.WithoutCancellation(), {}).IgnoreError();
}

absl::Status Acknowledger::Mark(const std::string& position, const WaitOptions& wait) {
  marked_.set_position(position);
  const bool is_due =
      !last_began_.has_value() || Caller::Clock::now() - *last_began_ >= kAcknowledgeInterval;
  return is_due ? TryOnce(caller_, wait) : absl::OkStatus();
}

absl::Status Acknowledger::Store(const std::string& position) {
  marked_.set_position(position);
  CallPlan plan;
  plan.mutation = true;
  grpc::Status last;
  return Send(caller_, plan, &last);
}

absl::Status Acknowledger::TryOnce(const Caller& caller, const WaitOptions& wait) {
  CallPlan plan;
  plan.once = true;
  plan.wait = wait;
  if (const auto time = caller.options().attempt_time_max; time.count() != 0) {
    plan.wait.until = std::min(wait.until, Caller::Clock::now() + time);
  }
  grpc::Status last;
  absl::Status status = Send(caller, plan, &last);
  if (last.ok()) return absl::OkStatus();  // The attempt has succeeded, or found no connection.
  const CallError error = ErrorOf(last);
  refused_ = AttemptJudge::ExecutesNothing(error) ? caller.EndpointCount() == 1
                                                  : FailureOfAttempt(error) == api::Failure::kFinal;
  return refused_ ? status : absl::OkStatus();
}

absl::Status Acknowledger::Send(const Caller& caller, const CallPlan& plan, grpc::Status* last) {
  last_began_ = Caller::Clock::now();
  absl::Status status = caller.Exchange(
      plan, marked_, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
        change::v1::AcknowledgeResponse response;
        *last = change::v1::ChangeService::Stub(channel).Acknowledge(context, marked_, &response);
        return *last;
      });
  if (status.ok()) stored_ = marked_.position();
  return status;
}

}  // namespace rasputin::client
