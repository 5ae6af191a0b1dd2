// See caller.h.

#include "client/internal/caller.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/internal/attempts.h"
#include "client/internal/request_stamp.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

// How long a directory lookup may take, besides the time to connect, before the call simply goes to
// any node.
constexpr auto kLookupPatience = std::chrono::milliseconds(500);

// A node that is cut off from the others answers like this.
bool MayBeCutOff(const std::optional<v1::ErrorDetail>& detail) {
  if (!detail.has_value()) return true;
  return detail->reason() == v1::ERROR_REASON_NOT_LEADER ||
         detail->reason() == v1::ERROR_REASON_STORE_UNREACHABLE ||
         detail->reason() == v1::ERROR_REASON_DEADLINE_EXCEEDED ||
         detail->reason() == v1::ERROR_REASON_OUTCOME_UNKNOWN;
}

}  // namespace

Caller::Caller(const ClientOptions& options)
    : options_(options),
      endpoints_(options.endpoints, options.certs_dir, options.token_file),
      seed_(RandomId()) {}

absl::Status Caller::Call(const CallPlan& plan, const Attempt& attempt) {
  AttemptOptions options;
  options.deadline = std::min(
      {Clock::now() + options_.deadline + plan.time_added, options_.ends_at, plan.wait.until});
  options.attempt_time_max = plan.attempt_time_max.value_or(options_.attempt_time_max);
  if (options.attempt_time_max.count() != 0) options.attempt_time_max += plan.time_added;
  options.connect_time_max = options_.connect_time_max;
  options.mutation = plan.mutation;
  options.seed = seed_.fetch_add(1);
  options.cancellation = plan.wait.cancellation;
  AttemptHooks hooks;
  LeaderCache::Route route;
  bool follower = plan.follower;
  hooks.address = [&] {
    if (plan.key != nullptr) route = RouteFor(plan, follower, options.deadline);
    return std::string(route.address);
  };
  hooks.learn = [&](const std::optional<v1::ErrorDetail>& detail, const std::string& address) {
    if ((follower || plan.key == nullptr) && MayBeCutOff(detail)) {
      endpoints_.MoveOnFrom(address);
      if (follower) leaders_.LearnFromError(std::nullopt, address, Clock::now());
    }
    follower = false;
    return leaders_.LearnFromError(detail, address, Clock::now());
  };
  hooks.call = [&](const Channel& channel, grpc::ClientContext* context) {
    grpc::Status status = attempt(channel, context);
    const bool answered = status.ok() || !status.error_details().empty();
    if (answered && route.wants_check && options_.look_up_leaders) {
      leaders_.Check(channel, *plan.collection, *plan.key);
    }
    return status;
  };
  absl::Status status = RunAttempts(options, &endpoints_, hooks);
  if (!plan.recent_method || !absl::IsUnimplemented(status)) return status;
  return absl::UnimplementedError(
      absl::StrCat("the server is too old for this call: upgrade all nodes, and run `rasputin "
                   "cluster upgrade --finish`; or else ",
                   status.message()));
}

void Caller::MoveOnFrom(const Channel& channel) {
  endpoints_.MoveOnFrom(endpoints_.AddressOf(channel.get()));
}

LeaderCache::Route Caller::RouteFor(const CallPlan& plan, bool follower,
                                    Clock::time_point deadline) {
  const Clock::time_point now = Clock::now();
  leaders_.CollectChecks(now);
  const LeaderCache::Route route = leaders_.Find(*plan.collection, *plan.key, now, follower);
  if (route.range_id != 0 || !options_.look_up_leaders) return route;
  LookUp(*plan.collection, *plan.key, deadline);
  return leaders_.Find(*plan.collection, *plan.key, now, follower);
}

void Caller::LookUp(const std::string& collection, const std::string& key,
                    Clock::time_point deadline) {
  const Clock::time_point begun = Clock::now();
  Clock::time_point until = std::min(deadline, begun + kLookupPatience);
  if (options_.connect_time_max.count() != 0) {
    until = std::min(until, begun + options_.connect_time_max);
  }
  const auto channel = endpoints_.Connect("", until);
  if (channel == nullptr) return;
  const Clock::time_point connected = Clock::now();
  grpc::ClientContext context;
  const auto patience =
      std::min<Clock::duration>(kLookupPatience + (connected - begun), deadline - connected);
  context.set_deadline(std::chrono::system_clock::now() + patience);
  admin::v1::LookupRangeRequest request;
  request.set_collection(collection);
  request.set_key(key);
  admin::v1::LookupRangeResponse response;
  const grpc::Status status =
      admin::v1::DirectoryService::NewStub(channel)->LookupRange(&context, request, &response);
  if (status.ok()) leaders_.Learn(collection, response, Clock::now());
  // The node may hang: the call itself goes to another one.
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) endpoints_.Advance();
}

}  // namespace rasputin::client
