// See learned_channel.h.

#include "client/internal/learned_channel.h"

#include <glog/logging.h>
#include <grpc/support/string_util.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>

#include "client/internal/address_book.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/channels.h"
#include "client/internal/cluster_header.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

constexpr auto kIdentityTimeout = std::chrono::seconds(5);
constexpr auto kStrangerTime = std::chrono::seconds(10);

int AddClusterHeader(void* cluster, grpc_auth_metadata_context, grpc_credentials_plugin_metadata_cb,
                     void*, grpc_metadata* headers, size_t* count, grpc_status_code* status,
                     const char**) {
  headers[0] = {grpc_slice_from_static_string(kClusterHeader),
                grpc_slice_from_copied_string(static_cast<std::string*>(cluster)->c_str()),
                {}};
  *count = 1;
  *status = GRPC_STATUS_OK;
  return 1;  // The result is there at once.
}

// As credentials of the channel, the header reaches every call, whoever makes its context.
grpc_call_credentials* NewClusterCredentials(uint64_t cluster_id) {
  const grpc_metadata_credentials_plugin plugin = {
      AddClusterHeader, [](void*) { return gpr_strdup(kClusterHeader); },
      [](void* cluster) { delete static_cast<std::string*>(cluster); },
      new std::string(std::to_string(cluster_id)), kClusterHeader};
  return grpc_metadata_credentials_create_from_plugin(plugin, GRPC_SECURITY_NONE, nullptr);
}

}  // namespace

struct LearnedChannel::Check {
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  admin::v1::LookupRangeResponse response;
  grpc::Status status;
};

LearnedChannel::LearnedChannel(const Credentials& credentials, const std::string& address,
                               const Referral& referral, const ClientInterceptors& interceptors)
    : cluster_id_(referral.cluster_id), check_(std::make_unique<Check>()) {
  CHECK_NE(cluster_id_, 0u);
  grpc_call_credentials* guard = NewClusterCredentials(cluster_id_);
  channel_ = NewGuardedChannel(credentials, address, guard, interceptors);
  grpc_call_credentials_release(guard);
  admin::v1::LookupRangeRequest request;
  request.set_collection(*referral.collection);
  request.set_key(*referral.key);
  check_->context.set_deadline(std::chrono::system_clock::now() + kIdentityTimeout);
  admin::v1::DirectoryService::NewStub(channel_)
      ->AsyncLookupRange(&check_->context, request, &check_->queue)
      ->Finish(&check_->response, &check_->status, this);
}

LearnedChannel::~LearnedChannel() {
  check_->context.TryCancel();
  check_->queue.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (check_->queue.Next(&tag, &ok)) {
  }
}

bool LearnedChannel::IsReady(Clock::duration patience) {
  if (IsBeingChecked()) {
    // gRPC rounds a deadline up to the next millisecond.
    const gpr_timespec until =
        patience.count() <= 0 ? gpr_inf_past(GPR_CLOCK_MONOTONIC)
                              : gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                             gpr_time_from_nanos(patience.count(), GPR_TIMESPAN));
    void* tag = nullptr;
    bool ok = false;
    if (check_->queue.AsyncNext(&tag, &ok, until) == grpc::CompletionQueue::GOT_EVENT) {
      const grpc::StatusCode code = check_->status.error_code();
      if (code == grpc::UNAVAILABLE || code == grpc::DEADLINE_EXCEEDED) {
        state_ = State::kUnanswered;
      } else {
        const bool ours = code == grpc::OK && check_->response.cluster_id() == cluster_id_;
        state_ = ours ? State::kReady : State::kStranger;
      }
    }
  }
  if (state_ != State::kReady) return false;
  if (channel_->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY) return true;
  state_ = State::kLost;
  return false;
}

bool LearnedChannel::IsSpent(Clock::time_point now) const {
  const State state = state_;
  if (state == State::kChecking || state == State::kReady) return false;
  return now - made_ >= (state == State::kStranger ? kStrangerTime : kConnectionAgeMin);
}

CallError WeighAsLearned(CallError error) {
  // A range that lacks the history names itself or its oldest version.
  const bool other_cluster = error.detail.has_value() &&
                             error.detail->reason() == v1::ERROR_REASON_HISTORY_GONE &&
                             !error.detail->has_range() && error.detail->oldest_version() == 0;
  if (!other_cluster && !AttemptJudge::ExecutesNothing(error)) return error;
  error.code = absl::StatusCode::kUnavailable;
  error.detail.emplace().set_reason(v1::ERROR_REASON_STORE_UNREACHABLE);
  return error;
}

}  // namespace rasputin::client
