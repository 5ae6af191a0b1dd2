// See user_limits.h.

#include "server/net/rpc/user_limits.h"

#include <chrono>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

// All tickets of a user have expired after this time.
constexpr consensus::Duration kMeterIdleMax = std::chrono::minutes(10);

Counter* AddLimitedOperations(MetricsRegistry* registry, const char* outcome) {
  return registry->AddCounter("rasputin_limited_operations_total",
                              "Operations that the limit of their user has delayed or refused.",
                              absl::StrCat("outcome=\"", outcome, "\""));
}

}  // namespace

UserLimits::UserLimits(MetricsRegistry* registry)
    : delayed_(AddLimitedOperations(registry, "delayed")),
      refused_(AddLimitedOperations(registry, "refused")) {}

std::shared_ptr<UserLimits::User> UserLimits::Find(consensus::Instant now,
                                                   const std::string& name) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (now >= sweeps_at_) {
    absl::erase_if(users_, [now](const auto& named) {
      return named.second.user.use_count() == 1 && now - named.second.used_at > kMeterIdleMax;
    });
    sweeps_at_ = now + kMeterIdleMax;
  }
  Entry& entry = users_[name];
  if (entry.user == nullptr) entry.user = std::make_shared<User>();
  entry.used_at = now;
  return entry.user;
}

}  // namespace rasputin::server
