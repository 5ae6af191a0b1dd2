// See attempts.h.

#include "client/internal/attempts.h"

#include <grpcpp/support/status.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/route/retry_policy.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/cluster_header.h"
#include "client/internal/error_table.h"
#include "client/internal/grpc_error.h"
#include "client/internal/refusals.h"
#include "client/internal/tls/diagnosis.h"
#include "client/limits.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;

// Limits the check whether another kind of service listens at an endpoint.
constexpr auto kProbeTimeout = std::chrono::milliseconds(200);

constexpr auto kHalfMillisecond = std::chrono::microseconds(500);

std::chrono::system_clock::time_point ToSystem(Clock::time_point time) {
  return std::chrono::system_clock::now() +
         std::chrono::duration_cast<std::chrono::system_clock::duration>(time - Clock::now());
}

// No attempt begins with less time left. gRPC would probably cut it off, which would turn a
// definite refusal into an unknown outcome.
constexpr std::chrono::nanoseconds kAttemptTimeMin = std::chrono::milliseconds(50);

// A shorter wait for a connection does not show that the nodes are out of reach [L-1].
constexpr auto kConnectTimeMin = std::chrono::seconds(1);

class Attempts {
 public:
  Attempts(const AttemptOptions& options, Endpoints* endpoints, const AttemptHooks& hooks,
           Clock::time_point started)
      : options_(options),
        endpoints_(endpoints),
        hooks_(hooks),
        started_(started),
        time_min_(std::min<Clock::duration>(kAttemptTimeMin, (options.deadline - started_) / 8)),
        judge_(JudgeOptionsOf(options, endpoints->size(), time_min_)) {}

  absl::Status Run() {
    const WaitOptions wait{options_.cancellation};
    while (true) {
      const std::string address = hooks_.address();
      ReportWait(nullptr);
      const bool hurried = options_.deadline - Clock::now() < kConnectTimeMin;
      const auto [channel, credentials, finding, learned, refusal] = endpoints_->Reach(
          address, ConnectUntil(), wait.cancellation, options_.waiting, options_.referral);
      if (wait.IsCancelled()) return CancelledByCaller();
      if (channel == nullptr) {
        if (refusal.has_value()) return judge_.Conclude(ToAbslStatus(*refusal));
        const bool answer_stands = hurried && !last_answer_.ok() && finding.misfit.empty();
        return judge_.Conclude(answer_stands ? last_answer_ : NotReached(finding));
      }
      if (absl::Status used = judge_.UseToken(credentials->token); !used.ok()) return used;
      ReportWait(channel.get());
      grpc::ClientContext context;
      context.set_deadline(ToSystem(AttemptDeadline(Clock::now())));
      if (!learned) BindToCluster(options_.cluster_id, &context);
      const Cancellation::Hook hook(wait.cancellation, [&context] { context.TryCancel(); });
      const grpc::Status answer =
          refusal.has_value() ? grpc::Status::CANCELLED : Send(channel, &context);
      if (answer.ok()) {
        endpoints_->credentials().OnAccepted(credentials);
        endpoints_->NoteAnswer();
        return absl::OkStatus();
      }
      if (wait.IsCancelled()) return CancelledByCaller();
      CallError error = refusal.value_or(ErrorOf(answer));
      if (error.code == absl::StatusCode::kUnauthenticated &&
          endpoints_->credentials().OnRefused(credentials, Clock::now()) &&
          Clock::now() + time_min_ < options_.deadline) {
        renewed_ = true;
        continue;
      }
      if (learned) error = WeighAsLearned(std::move(error));
      const AttemptJudge::Next next = Failed(error, channel.get());
      NoteError(error);
      const bool repeats = next.decision.retry && !options_.once;
      if (repeats) {
        endpoints_->logger().OnRepeat(endpoints_->AddressOf(channel.get()), error.message);
      }
      if (MovesOn(error)) endpoints_->Leave(channel.get());
      if (!repeats) return judge_.Conclude(next.status);
      last_answer_ = error.detail.has_value() ? next.status : absl::OkStatus();
      ReportRetry(error);
      wait.Pause(next.decision.wait);
    }
  }

 private:
  static JudgeOptions JudgeOptionsOf(const AttemptOptions& options, size_t nodes,
                                     std::chrono::nanoseconds time_min) {
    JudgeOptions judge;
    judge.mutation = options.mutation;
    judge.divisible = options.divisible;
    judge.repeatable = options.repeatable;
    judge.nodes = nodes;
    judge.time_min = time_min;
    judge.seed = options.seed;
    return judge;
  }

  grpc::Status Send(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    const auto attempt = [&] { return hooks_.call(channel, context); };
    Lookout* const lookout = endpoints_->lookout();
    if (lookout == nullptr || options_.waiting) return attempt();
    const bool is_small = options_.request_bytes.value_or(SIZE_MAX) <= Lookout::kWatchedBytesMax;
    return is_small ? lookout->Watch(channel, context, std::cref(attempt))
                    : lookout->Transfer(channel, std::cref(attempt));
  }

  // Without a channel the call waits for one. The reason for a repetition says more than the node.
  void ReportWait(const grpc::Channel* channel) const {
    if (!endpoints_->on_wait()) return;
    if (channel == nullptr)
      return endpoints_->on_wait()("a connection to " + endpoints_->ToString());
    endpoints_->on_wait()(retry_reason_.empty() ? "the answer of " + endpoints_->AddressOf(channel)
                                                : retry_reason_);
  }

  void NoteError(const CallError& error) {
    if (!IsSignOfOutage(error)) {
      failing_since_ = Clock::time_point::max();
      return endpoints_->NoteAnswer();
    }
    failing_since_ = std::min(failing_since_, Clock::now());
    endpoints_->NoteFailure(error.message, failing_since_);
  }

  void ReportRetry(const CallError& error) {
    if (!endpoints_->on_wait() || !error.detail.has_value()) return;
    retry_reason_ = SaysNoLeader(*error.detail)
                        ? absl::StrCat("a leader of range ", error.detail->range().range_id())
                        : absl::StrCat("a retry: ", error.message);
    endpoints_->on_wait()(retry_reason_);
  }

  Clock::time_point AttemptDeadline(Clock::time_point now) const {
    if (options_.spares_time && endpoints_->size() > 1) {
      return std::min(options_.deadline, now + (options_.deadline - started_) / 2);
    }
    if (options_.attempt_time_max.count() == 0) return options_.deadline;
    return std::min(options_.deadline, now + options_.attempt_time_max);
  }

  // Returns the time until which to wait for a connection.
  Clock::time_point ConnectUntil() const {
    const Clock::time_point last = options_.deadline - time_min_;
    if (judge_.reached() || renewed_ || options_.connect_time_max.count() == 0) return last;
    return std::min(last, started_ + options_.connect_time_max);
  }

  absl::Status NotReached(const Diagnosis::Finding& finding) const {
    if (absl::Status fits = CheckTag(endpoints_->tag()); !fits.ok()) return fits;
    if (finding.everywhere) return CredentialsError(finding.misfit);
    const std::string where = absl::StrCat("no node could be reached at ", endpoints_->ToString());
    if (!finding.misfit.empty()) return NotReachedError(absl::StrCat(where, ": ", finding.misfit));
    const std::string names = endpoints_->BlameNames();
    if (judge_.reached()) return NotReachedError(absl::StrCat(where, names));
    // The check of the ports would wait for a silent name server.
    return NotReachedError(absl::StrCat(where, " within ", ConnectTimeoutText(),
                                        names.empty() ? WrongPortHint() : names));
  }

  // Formats the longest time that the call could wait for a connection.
  std::string ConnectTimeoutText() const {
    auto timeout = options_.deadline - started_;
    const auto limit = options_.connect_time_max;
    if (limit.count() != 0 && limit < timeout) timeout = limit;
    return TimeText(timeout);
  }

  // If an endpoint accepts connections but does not speak gRPC, its port is probably wrong.
  std::string WrongPortHint() const {
    // The rest of a longer timeout may be too short for any port.
    if (options_.deadline - started_ < std::chrono::milliseconds(50)) return "";
    for (const std::string& address : endpoints_->addresses()) {
      if (!AcceptsConnections(address, kProbeTimeout)) continue;
      return absl::StrCat(", though something listens at ", address,
                          " that does not answer as a client port does (9090 is for HTTP)");
    }
    return "";
  }

  AttemptJudge::Next Failed(const CallError& error, const grpc::Channel* channel) {
    const std::string address = endpoints_->AddressOf(channel);
    const bool has_routes = !AttemptJudge::ExecutesNothing(error) && !IsCutOff(error);
    const bool better_route =
        hooks_.learn && hooks_.learn(has_routes ? error.detail : std::nullopt, address);
    const api::RetryDuration left = options_.deadline - Clock::now();
    AttemptJudge::Next next = judge_.OnError(error, address, better_route, left);
    if (!next.decision.retry && options_.outlasts_overload && error.detail.has_value() &&
        error.detail->reason() == v1::ERROR_REASON_OVERLOADED) {
      const auto& advice = error.detail->retry_after();
      const api::RetryDuration wait =
          std::max(api::RetryOptions().backoff_max,
                   std::chrono::seconds(advice.seconds()) + api::RetryDuration(advice.nanos()));
      next.decision = {wait + time_min_ <= left, wait};
    }
    return next;
  }

  const AttemptOptions& options_;
  Endpoints* const endpoints_;
  const AttemptHooks& hooks_;
  const Clock::time_point started_;
  const Clock::duration time_min_;  // No attempt begins with less time left.
  AttemptJudge judge_;
  std::string retry_reason_;
  Clock::time_point failing_since_ = Clock::time_point::max();
  absl::Status last_answer_;  // The error of the last attempt, if it came from a node.
  bool renewed_ = false;      // A node has refused credentials that have since been replaced.
};

}  // namespace

absl::Status CancelledByCaller() {
  return absl::CancelledError("the caller has cancelled the call");
}

std::string TimeText(std::chrono::nanoseconds time) {
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(time + kHalfMillisecond);
  return ms.count() % 1000 == 0 ? absl::StrCat(ms.count() / 1000, " s")
                                : absl::StrCat(ms.count(), " ms");
}

absl::Status RunAttempts(const AttemptOptions& options, Endpoints* endpoints,
                         const AttemptHooks& hooks) {
  if (absl::Status usable = endpoints->fork_guard().Check(); !usable.ok()) return usable;
  if (WaitOptions{options.cancellation}.IsCancelled()) return CancelledByCaller();
  const Clock::time_point started = Clock::now();
  if (options.deadline <= started) return NoTimeLeftError();
  endpoints->AwaitNames({options.cancellation, options.deadline});
  absl::Status status = Attempts(options, endpoints, hooks, started).Run();
  if (endpoints->on_wait()) endpoints->on_wait()("");
  return status;
}

}  // namespace rasputin::client
