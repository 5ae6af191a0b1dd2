// See client_logger.h.

#include "client/client_logger.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::client {

namespace {

constexpr auto kFirstWarningAfter = std::chrono::seconds(3);
constexpr auto kWarningInterval = std::chrono::seconds(30);

}  // namespace

struct ClientLogger::State {
  struct Outage {
    std::optional<Clock::time_point> since;  // No call has had an answer since this failure.
    Clock::time_point last_failure;
    Clock::time_point next_warning;
    bool announced = false;
  };

  Sink sink;
  Severity lowest = Severity::kInfo;
  std::atomic<int> outages_open{0};  // It counts those with `since`.
  std::mutex mutex;
  std::map<std::string, Outage> outages;  // The key is the list of endpoints.
};

ClientLogger::ClientLogger() : ClientLogger(nullptr, Severity::kDebug) {}

ClientLogger::ClientLogger(Sink sink, Severity lowest) : state_(std::make_shared<State>()) {
  state_->sink = std::move(sink);
  state_->lowest = lowest;
}

ClientLogger ClientLogger::Silent() {
  return ClientLogger([](Severity, const std::string&) {}, Severity::kWarning);
}

void ClientLogger::Write(Severity severity, const std::string& line) const {
  if (severity < state_->lowest) return;
  if (state_->sink) return state_->sink(severity, line);
  VLOG_IF(1, severity == Severity::kDebug) << "rasputin: " << line;
  LOG_IF(INFO, severity == Severity::kInfo) << "rasputin: " << line;
  LOG_IF(WARNING, severity == Severity::kWarning) << "rasputin: " << line;
}

void ClientLogger::OnRepeat(absl::string_view address, absl::string_view cause) const {
  if (state_->lowest != Severity::kDebug) return;
  Write(Severity::kDebug, absl::StrCat("repeating a call that failed at ",
                                       address.empty() ? "a node" : address, ": ", cause));
}

void ClientLogger::OnFailure(const std::string& endpoints, absl::string_view cause,
                             Clock::time_point since, Clock::time_point now) const {
  std::unique_lock<std::mutex> lock(state_->mutex);
  State::Outage& outage = state_->outages[endpoints];
  if (!outage.since.has_value()) ++state_->outages_open;
  // A long time without any call says nothing about the cluster.
  const bool was_idle = now - std::exchange(outage.last_failure, now) > kWarningInterval;
  if (!outage.since.has_value() || (was_idle && !outage.announced)) outage.since = now;
  const auto lasted =
      std::chrono::floor<std::chrono::seconds>(now - std::min(since, *outage.since));
  const bool is_new = !outage.announced && now - *outage.since >= kFirstWarningAfter;
  if (!is_new && (lasted < kFirstWarningAfter || now < outage.next_warning)) return;
  outage.announced = true;
  outage.next_warning = now + kWarningInterval;
  lock.unlock();
  Write(Severity::kWarning,
        absl::StrCat("calls to ", endpoints, " have failed for ", lasted.count(), " s: ", cause,
                     "; check the endpoints, and run `rasputin doctor`"));
}

void ClientLogger::OnAnswer(const std::string& endpoints) const {
  if (state_->outages_open == 0) return;
  std::unique_lock<std::mutex> lock(state_->mutex);
  const auto found = state_->outages.find(endpoints);
  if (found == state_->outages.end() || !found->second.since.has_value()) return;
  found->second.since.reset();
  --state_->outages_open;
  if (!std::exchange(found->second.announced, false)) return;
  lock.unlock();
  Write(Severity::kInfo, absl::StrCat("calls to ", endpoints, " are answered again"));
}

}  // namespace rasputin::client
