// Decides after each failed attempt of a call whether to retry, and which error the call ends with.
//
// It is deterministic: the failure and the remaining time are arguments, so the simulator's clients
// run this same code. The caller handles connections, routes, deadlines and waiting. An object
// serves one call and is not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ATTEMPT_JUDGE_H_
#define RASPUTIN_CLIENT_INTERNAL_ATTEMPT_JUDGE_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "api/route/retry_policy.h"
#include "client/status.h"

namespace rasputin::client {

struct JudgeOptions {
  // The call changes data, so an unanswered attempt leaves its outcome unknown.
  bool mutation = false;
  // The call is safe to repeat, as a read or a mutation with a request id is.
  bool repeatable = true;
  // The number of nodes that the client can ask.
  size_t nodes = 1;
  // No attempt begins with less time left.
  api::RetryDuration time_min{};
  // Seeds the jitter of the waits between attempts.
  uint64_t seed = 0;
  // A refused attempt may have executed a part of the call, as with a batch.
  bool divisible = false;
};

class AttemptJudge {
 public:
  struct Next {
    api::RetryDecision decision;
    bool elsewhere = false;  // Ask another node next, unless a route names one.
    absl::Status status;     // The error of this attempt. Conclude gives the error of the call.
  };

  explicit AttemptJudge(const JudgeOptions& options);

  // Returns whether the node serves none of this client's requests: it is not initialized, refuses
  // the credentials, or the port is not a client port. Such an error carries no routes.
  static bool ExecutesNothing(const CallError& error);

  // Notes the token of the next attempt, or returns the error that must end the call instead. A new
  // token may be another user's, for whom the request id would not stop a second execution.
  absl::Status UseToken(const std::string& token);
  // Handles an attempt that was sent and failed. `address` names the node in error messages.
  // `better_route` says that the caller knows a route that it has not tried yet.
  Next OnError(const CallError& error, const std::string& address, bool better_route,
               api::RetryDuration time_left);

  // Returns whether any attempt was sent.
  bool reached() const { return reached_; }
  // Returns the error of the whole call, given the error of its last attempt.
  absl::Status Conclude(const absl::Status& last) const;

 private:
  api::RetryDecision Decide(const api::AttemptResult& result);
  Next SkipNode(const CallError& error, const std::string& address, api::RetryDuration time_left);

  const JudgeOptions options_;
  api::Backoff backoff_;
  std::string token_;
  bool reached_ = false;
  bool outcome_unknown_ = false;  // Some attempt may have been executed.
  absl::Status no_leader_;        // Holds an error while the range is reported to have no leader.
  size_t nodes_skipped_ = 0;      // Counts the attempts for which ExecutesNothing was true.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ATTEMPT_JUDGE_H_
