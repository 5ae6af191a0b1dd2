// Implements limit_tally.h.

#include "server/net/accept/limit_tally.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kTallyReportInterval = std::chrono::seconds(10);

}  // namespace

LimitTally::LimitTally(MetricsRegistry* registry, std::string label)
    : registry_(registry), label_(std::move(label)) {
  registry_->AddGauge(
      "rasputin_stranger_bytes",
      "Memory of the connections on which no call has passed the access check yet.",
      [this] { return static_cast<double>(unauthenticated_bytes_.load()); }, label_);
}

void LimitTally::AddLimit(const std::string& name, std::string text) {
  Counter* counter = registry_->AddCounter("rasputin_connections_limited_total",
                                           "Connections that a limit has ended or slowed down.",
                                           absl::StrCat(label_, ",limit=\"", name, "\""));
  const std::lock_guard<std::mutex> lock(mutex_);
  limits_.push_back({counter, std::move(text), 0, ""});
}

void LimitTally::Count(size_t limit, const std::string& address) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Limit& met = limits_[limit];
  met.counter->Increment();
  ++met.unreported;
  met.last_address = address;
}

std::string LimitTally::TakeReport(consensus::Instant now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::string report;
  if (now < quiet_until_) return report;
  for (Limit& limit : limits_) {
    if (limit.unreported == 0 || limit.text.empty()) continue;
    const auto count = std::exchange(limit.unreported, 0);
    const std::string text = count > 1
                                 ? limit.text
                                 : absl::StrReplaceAll(limit.text, {{"were ended", "was ended"},
                                                                    {"were slowed", "was slowed"},
                                                                    {"they", "it"},
                                                                    {"their", "its"}});
    absl::StrAppend(&report, report.empty() ? "" : "; ", count,
                    count == 1 ? " connection " : " connections ", text, " (the last from ",
                    limit.last_address, ")");
    quiet_until_ = now + kTallyReportInterval;
  }
  return report;
}

}  // namespace rasputin::server
