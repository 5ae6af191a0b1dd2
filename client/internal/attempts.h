// The retry loop of one call: it connects, sends, learns from errors, waits and tries again.
//
// The caller supplies routes through hooks and sets request ids itself. A call must be safe to
// repeat (a read, an idempotent call or a mutation with a request id), or else `repeatable` must be
// false. RunAttempts blocks, and it is thread-safe if the hooks are.

#ifndef RASPUTIN_CLIENT_INTERNAL_ATTEMPTS_H_
#define RASPUTIN_CLIENT_INTERNAL_ATTEMPTS_H_

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/cancellation.h"
#include "client/internal/endpoints.h"
#include "client/internal/learned_channel.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

struct AttemptOptions {
  // The deadline of the whole call, including all attempts.
  std::chrono::steady_clock::time_point deadline;
  // Limits one attempt, so that a hanging node does not use up the deadline. 0 means no limit.
  std::chrono::nanoseconds attempt_time_max{0};
  // The call fails if it has reached no node after this long. With 0 it tries until the deadline.
  std::chrono::nanoseconds connect_time_max{0};
  // The call changes data, so an unanswered attempt leaves its outcome unknown.
  bool mutation = false;
  // The call is safe to repeat. If it is not, an unanswered attempt ends the call.
  bool repeatable = true;
  // Seeds the jitter of the waits between attempts.
  uint64_t seed = 0;
  // It ends the call with CANCELLED, and may be null.
  const Cancellation* cancellation = nullptr;
  // A refused attempt may have executed a part of the call, as with a batch.
  bool divisible = false;
  // See ClientOptions.
  uint64_t cluster_id = 0;
  // The call waits at the node, and must not take the place of other calls [L-12].
  bool waiting = false;
  // If there are several addresses, an attempt takes at most half of the call's time.
  bool spares_time = false;
  // It is set if the hook `address` returns what nodes have named. That hook may update it.
  const Referral* referral = nullptr;
  // Refusals for overload end the call only at its deadline [L-16].
  bool outlasts_overload = false;
  // It is set for a call with one response whose attempt may end early at a silent node [L-35].
  std::optional<size_t> request_bytes{};
  // The call ends with its first attempt.
  bool once = false;
};

struct AttemptHooks {
  // Returns the address to try next, or "" if any node will do.
  std::function<std::string()> address;
  // Updates the routes after an error from a node. There is no detail if the node was unreachable
  // or the connection broke. Returns true if the hook `address` now gives another result. This hook
  // is optional.
  std::function<bool(const std::optional<v1::ErrorDetail>&, const std::string& address)> learn;
  // Makes one attempt. The context already has its deadline.
  std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&, grpc::ClientContext*)> call;
};

// Returns OK, or the last error as ToAbslStatus converts it, with two exceptions. It returns
// NotReachedError if no attempt was ever sent. It returns OutcomeUnknownError if an earlier attempt
// of a mutation may have been executed and the last error does not settle that.
absl::Status RunAttempts(const AttemptOptions& options, Endpoints* endpoints,
                         const AttemptHooks& hooks);

// Returns the error of a call that its caller has cancelled.
absl::Status CancelledByCaller();

// Formats a duration for error messages, such as "10 s" or "300 ms".
std::string TimeText(std::chrono::nanoseconds time);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ATTEMPTS_H_
