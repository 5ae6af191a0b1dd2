// See caller.h.

#include "client/internal/caller.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/attempts.h"
#include "client/internal/commit_gate.h"
#include "client/internal/either_cancellation.h"
#include "client/internal/endpoints.h"
#include "client/internal/fork_guard.h"
#include "client/internal/nearest_endpoint.h"
#include "client/internal/queued_deadline.h"
#include "client/internal/request_stamp.h"
#include "client/status.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

// How long a directory lookup may take, besides the time to connect, before the call simply goes to
// any node.
constexpr auto kLookupPatience = std::chrono::milliseconds(500);

// This leaves room for other calls among the 1,024 of a connection.
constexpr size_t kCommitsUnderWayMax = 512;

absl::Status NoPlaceError() {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ERROR_REASON_DEADLINE_EXCEEDED);
  return ToAbslStatus(
      {absl::StatusCode::kDeadlineExceeded,
       absl::StrCat("the commit was not sent, because its time ran out behind ",
                    kCommitsUnderWayMax,
                    " others of this client; try again, or give it a longer deadline"),
       detail});
}

// A node that is cut off from the others answers like this.
bool MayBeCutOff(const std::optional<v1::ErrorDetail>& detail) {
  if (!detail.has_value()) return true;
  return detail->reason() == v1::ERROR_REASON_NOT_LEADER ||
         detail->reason() == v1::ERROR_REASON_STORE_UNREACHABLE ||
         detail->reason() == v1::ERROR_REASON_DEADLINE_EXCEEDED ||
         detail->reason() == v1::ERROR_REASON_OUTCOME_UNKNOWN;
}

}  // namespace

CallPlan PlanOfSnapshot(const ClientOptions& options) {
  CallPlan plan;
  plan.attempt_time_max = options.deadline / 2;  // It may have to close many ranges.
  return plan;
}

struct Caller::Shared {
  explicit Shared(const ClientOptions& options) : endpoints(options), leaders(options) {}

  Endpoints endpoints;
  std::atomic<uint64_t> seed{RandomId()};
  LeaderCache leaders;
  NearestEndpoint nearest{&endpoints};
  CommitGate commits{kCommitsUnderWayMax};
};

Caller::Caller(const ClientOptions& options)
    : options_(std::make_shared<ClientOptions>(options)),
      shared_(new Shared(options), ForkGuard()) {}

Caller Caller::With(const CallOptions& options) const {
  Caller copy = *this;
  if (options.cancellation != nullptr) copy.cancellation_ = options.cancellation;
  if (options.deadline.has_value() && options.deadline != options_->deadline) {
    auto changed = std::make_shared<ClientOptions>(*options_);
    changed->deadline = *options.deadline;
    copy.options_ = std::move(changed);
  }
  return copy;
}

Caller Caller::WithoutCancellation() const {
  Caller copy = *this;
  copy.cancellation_ = nullptr;
  return copy;
}

absl::Status Caller::Call(const CallPlan& plan, const Attempt& attempt) const {
  const Clock::time_point end = std::min(options_->ends_at, plan.wait.until);
  if (!plan.queues || !shared_->endpoints.fork_guard().Check().ok()) {
    return CallUntil(end, plan, attempt);
  }
  // The commit of a transaction may queue here as long as it may queue for its keys [L-21].
  const Clock::time_point queued_end =
      std::min(end, QueuedDeadline::Extend(Clock::now() + options_->deadline));
  // A commit that left at the last moment would have an unknown outcome.
  const WaitOptions wait{cancellation_, queued_end - options_->deadline / 10};
  if (!shared_->commits.Enter(wait, options_->deadline)) {
    return wait.IsCancelled() ? AsNotExecuted(CancelledByCaller()) : NoPlaceError();
  }
  absl::Status status = CallUntil(queued_end, plan, attempt);
  shared_->commits.Leave(status.ok());
  return status;
}

absl::Status Caller::Exchange(CallPlan plan, const google::protobuf::MessageLite& request,
                              const Attempt& attempt) const {
  plan.request_bytes = request.ByteSizeLong();
  return Call(plan, attempt);
}

absl::Status Caller::CallUntil(Clock::time_point end, const CallPlan& plan,
                               const Attempt& attempt) const {
  const EitherCancellation cancellation(cancellation_, plan.wait.cancellation);
  AttemptOptions options;
  options.deadline = std::min(Clock::now() + options_->deadline + plan.time_added, end);
  options.attempt_time_max = plan.attempt_time_max.value_or(options_->attempt_time_max);
  if (options.attempt_time_max.count() != 0) options.attempt_time_max += plan.time_added;
  options.connect_time_max = options_->connect_time_max;
  options.mutation = plan.mutation;
  options.divisible = plan.divisible;
  options.cluster_id = options_->cluster_id;
  options.waiting = plan.waiting;
  options.outlasts_overload = plan.outlasts_overload;
  options.once = plan.once;
  options.request_bytes = plan.request_bytes;
  options.seed = shared_->seed.fetch_add(1);
  options.cancellation = cancellation.get();
  if (plan.stale) shared_->nearest.OnStaleRead({options.cancellation, options.deadline});
  AttemptHooks hooks;
  LeaderCache::Route route;
  bool follower = plan.follower;
  const Channel* first_choice = plan.first_choice;
  Referral referral{0, plan.collection, plan.key};
  options.referral = &referral;
  hooks.address = [&] {
    if (plan.key == nullptr) return std::string();
    if (first_choice == nullptr) {
      route = RouteFor(plan, follower, {options.cancellation, options.deadline});
    }
    referral.cluster_id = shared_->leaders.cluster_id();
    if (first_choice == nullptr) return std::string(route.address);
    return shared_->endpoints.AddressOf(std::exchange(first_choice, nullptr)->get());
  };
  hooks.learn = [&](const std::optional<v1::ErrorDetail>& detail, const std::string& address) {
    if (follower && MayBeCutOff(detail)) {
      shared_->leaders.LearnFromError(std::nullopt, address, Clock::now());
    }
    follower = false;
    // The attempts read the deadline anew after this hook.
    if (detail.has_value() && detail->reason() == v1::ERROR_REASON_CONFLICT) {
      options.deadline = QueuedDeadline::Extend(options.deadline);
    }
    return shared_->leaders.LearnFromError(detail, address, Clock::now());
  };
  hooks.call = [&](const Channel& channel, grpc::ClientContext* context) {
    grpc::Status status = attempt(channel, context);
    const bool answered = status.ok() || !status.error_details().empty();
    if (answered && route.wants_check && options_->look_up_leaders) {
      const bool endpoint =
          shared_->endpoints.IsEndpoint(shared_->endpoints.AddressOf(channel.get()));
      shared_->leaders.Check(channel, endpoint, *plan.collection, *plan.key);
    }
    return status;
  };
  return RunAttempts(options, &shared_->endpoints, hooks);
}

void Caller::MoveOnFrom(const Channel& channel) const { shared_->endpoints.Leave(channel.get()); }

size_t Caller::EndpointCount() const {
  if (shared_->endpoints.fork_guard().Check().ok()) {
    shared_->endpoints.AwaitNames({cancellation_, options_->ends_at});
  }
  return shared_->endpoints.size();
}

uint64_t Caller::CollectionId(const std::string& name) const {
  return shared_->endpoints.fork_guard().Check().ok() ? shared_->leaders.CollectionId(name) : 0;
}

LeaderCache::Route Caller::RouteFor(const CallPlan& plan, bool follower,
                                    const WaitOptions& wait) const {
  const Clock::time_point now = Clock::now();
  shared_->leaders.CollectChecks(now);
  const LeaderCache::Route route =
      shared_->leaders.Find(*plan.collection, *plan.key, now, follower);
  if (route.range_id != 0 || !options_->look_up_leaders) return route;
  LookUp(*plan.collection, *plan.key, wait);
  return shared_->leaders.Find(*plan.collection, *plan.key, now, follower);
}

void Caller::LookUp(const std::string& collection, const std::string& key,
                    const WaitOptions& wait) const {
  const Clock::time_point begun = Clock::now();
  Clock::time_point until = std::min(wait.until, begun + kLookupPatience);
  if (options_->connect_time_max.count() != 0) {
    until = std::min(until, begun + options_->connect_time_max);
  }
  const Endpoints::Connection connection = shared_->endpoints.Reach("", until, wait.cancellation);
  const Channel& channel = connection.channel;
  if (channel == nullptr || connection.refusal.has_value()) return;
  const Clock::time_point connected = Clock::now();
  grpc::ClientContext context;
  const auto patience =
      std::min<Clock::duration>(kLookupPatience + (connected - begun), wait.until - connected);
  context.set_deadline(std::chrono::system_clock::now() + patience);
  const Cancellation::Hook hook(wait.cancellation, [&context] { context.TryCancel(); });
  admin::v1::LookupRangeRequest request;
  request.set_collection(collection);
  request.set_key(key);
  admin::v1::LookupRangeResponse response;
  const grpc::Status status =
      admin::v1::DirectoryService::NewStub(channel)->LookupRange(&context, request, &response);
  if (status.ok()) shared_->leaders.Learn(/*endpoint=*/true, collection, response, Clock::now());
  // The node may hang: the call itself goes to another one. It may also be far, so its
  // connection stays.
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    shared_->endpoints.MoveOnFrom(shared_->endpoints.AddressOf(channel.get()));
  }
}

}  // namespace rasputin::client
