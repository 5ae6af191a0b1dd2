// Implements handshake_log.h.

#include "server/net/tls/handshake_log.h"

#include <glog/logging.h>

#include <chrono>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kHandshakeLogInterval = std::chrono::seconds(10);
constexpr size_t kLoggedBytesMax = 600;

constexpr std::pair<absl::StatusCode, const char*> kLabels[] = {
    {absl::StatusCode::kUnauthenticated, "certificate"},
    {absl::StatusCode::kUnimplemented, "plaintext"},
    {absl::StatusCode::kDeadlineExceeded, "timeout"},
    {absl::StatusCode::kResourceExhausted, "busy"},
    {absl::StatusCode::kUnavailable, "closed"},
    {absl::StatusCode::kInvalidArgument, "protocol"}};

}  // namespace

HandshakeLog::HandshakeLog(MetricsRegistry* registry, const std::string& port, std::string lead)
    : lead_(std::move(lead)),
      successes_(registry->AddCounter("rasputin_tls_handshakes_total",
                                      "TLS handshakes that succeeded.",
                                      absl::StrCat("port=\"", port, "\""))) {
  for (const auto& [code, label] : kLabels) {
    reasons_[code].count = registry->AddCounter(
        "rasputin_tls_refusals_total", "Connections that ended without a complete TLS handshake.",
        absl::StrCat("port=\"", port, "\",reason=\"", label, "\""));
  }
  hang_ups_ = reasons_[absl::StatusCode::kUnavailable].count;
}

void HandshakeLog::NoteFailure(const std::string& address, const absl::Status& failure) {
  std::unique_lock<std::mutex> lock(mutex_);
  const bool known = reasons_.count(failure.code()) > 0;
  Reason& reason = reasons_[known ? failure.code() : absl::StatusCode::kInvalidArgument];
  reason.count->Increment();
  if (Now() < reason.logs_at) return;
  reason.logs_at = Now() + kHandshakeLogInterval;
  const uint64_t count = reason.count->value();
  const uint64_t unlogged = count - std::exchange(reason.logged_count, count) - 1;
  lock.unlock();
  LOG(WARNING) << lead_ << " " << address << ": " << failure.message().substr(0, kLoggedBytesMax)
               << (unlogged == 0
                       ? ""
                       : absl::StrCat(" (", unlogged, " similar failures were not logged)"))
               << ". event=handshake-failed";
}

}  // namespace rasputin::server
