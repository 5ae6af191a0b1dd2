// The retry policy; see retry_policy.h. No clock and no global randomness.
//
// Safety comes first: SafeToRetry decides whether, Backoff only when.

#include "api/route/retry_policy.h"

#include <glog/logging.h>

#include <algorithm>

#include "api/base/random/splitmix64.h"

namespace rasputin::api {

bool OutcomeIsUnknown(Failure failure) {
  return failure == Failure::kOutcomeUnknown || failure == Failure::kBroken;
}

bool SafeToRetry(Failure failure, bool repeatable) {
  if (failure == Failure::kFinal) return false;
  return repeatable || !OutcomeIsUnknown(failure);
}

uint64_t Backoff::NextRandom() { return api::NextSplitMix64(&random_); }

RetryDecision Backoff::Next(const AttemptResult& result) {
  CHECK_GT(options_.backoff_min.count(), 0);
  ++attempts_failed_;
  if (!SafeToRetry(result.failure, result.repeatable)) return {};
  if (result.time_left < options_.backoff_min || result.retry_after >= result.time_left) return {};
  if (result.failure == Failure::kOverloaded && ++overloaded_ >= options_.overloaded_max) return {};

  RetryDuration advised = result.retry_after;
  if (advised.count() > 0) advised += RetryDuration(NextRandom() % (advised.count() / 2 + 1));
  advised = std::max(std::min(advised, result.time_left / 2), result.retry_after);
  if (result.better_route && immediate_ < options_.immediate_max) {
    ++immediate_;
    return {true, advised};
  }
  immediate_ = 0;
  RetryDuration wait = options_.backoff_min;
  for (uint32_t i = 0; i < waits_ && wait < options_.backoff_max; ++i) wait *= 2;
  ++waits_;
  wait = std::min(wait, options_.backoff_max);
  wait -= RetryDuration(NextRandom() % (wait.count() / 2 + 1));
  wait = std::min(wait, result.time_left / 2);
  return {true, std::max(wait, advised)};
}

}  // namespace rasputin::api
