// See acknowledger.h.

#include "client/internal/acknowledger.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/error_table.h"
#include "client/internal/grpc_error.h"
#include "client/status.h"
#include "rasputin/change/v1/change.grpc.pb.h"

namespace rasputin::client {
namespace {

constexpr auto kAcknowledgeInterval = std::chrono::seconds(1);

// The time keeps out the receipts that a former process has saved.
std::string NewSubscriptionId() {
  static std::atomic<uint64_t> count = 0;
  return absl::StrCat(std::chrono::system_clock::now().time_since_epoch().count(), "-", ++count,
                      ":");
}

}  // namespace

Acknowledger::Acknowledger(Caller caller, const std::string& collection, const std::string& name)
    : caller_(std::move(caller)), id_(NewSubscriptionId()) {
  marked_.set_collection(collection);
  marked_.set_name(name);
}

// After a failure, the changes since the stored position come again.
Acknowledger::~Acknowledger() { Flush().IgnoreError(); }

void Acknowledger::Deliver(const change::v1::SubscribeResponse& batch) {
  receipt_ = absl::StrCat(id_, ++last_delivered_, ":", batch.position());
  if (!batch.changes().empty()) {
    last_with_changes_ = last_delivered_;
  } else if (last_marked_ >= last_with_changes_) {
    last_marked_ = last_delivered_;
    marked_.set_position(batch.position());
  }
}

absl::Status Acknowledger::Mark(const std::string& receipt, const WaitOptions& wait) {
  absl::string_view rest = receipt;
  const size_t colon = absl::ConsumePrefix(&rest, id_) ? rest.find(':') : rest.npos;
  uint64_t number = 0;
  if (colon == rest.npos || !absl::SimpleAtoi(rest.substr(0, colon), &number) ||
      number > last_delivered_) {
    return InvalidRequestError(
        "this is not the receipt of a batch of this subscription; acknowledge each batch at the "
        "subscription that gave it");
  }
  if (number > last_marked_) {
    last_marked_ = number;
    marked_.set_position(std::string(rest.substr(colon + 1)));
  }
  return SendIfDue(wait);
}

absl::Status Acknowledger::Flush() {
  if (!failure_.ok() || marked_.position() == stored_) return failure_;
  CallPlan plan;
  plan.mutation = true;
  grpc::Status last;
  failure_ = Send(caller_.WithoutCancellation(), plan, &last);
  return failure_;
}

absl::Status Acknowledger::SendIfDue(const WaitOptions& wait) {
  const bool is_due =
      !last_began_.has_value() || Caller::Clock::now() - *last_began_ >= kAcknowledgeInterval;
  if (!is_due || !failure_.ok() || marked_.position() == stored_) return failure_;
  CallPlan plan;
  plan.once = true;
  plan.wait = wait;
  if (const auto time = caller_.options().attempt_time_max; time.count() != 0) {
    plan.wait.until = std::min(wait.until, Caller::Clock::now() + time);
  }
  grpc::Status last;
  absl::Status status = Send(caller_, plan, &last);
  if (last.ok()) return absl::OkStatus();  // The attempt has succeeded, or found no connection.
  const CallError error = ErrorOf(last);
  const bool is_refused = AttemptJudge::ExecutesNothing(error)
                              ? caller_.EndpointCount() == 1
                              : FailureOfAttempt(error) == api::Failure::kFinal;
  if (is_refused && !absl::IsCancelled(status)) failure_ = std::move(status);
  return failure_;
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
