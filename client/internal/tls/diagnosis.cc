// See diagnosis.h.

#include "client/internal/tls/diagnosis.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "client/internal/tls/probe.h"
#include "client/internal/tls/tls_session.h"

namespace rasputin::client {
namespace {

constexpr auto kProbeInterval = std::chrono::seconds(1);
// When all clients reconnect at once, probes are slow and take handshakes from real connections. So
// after a round that finds nothing, the pause is a multiple of its time.
constexpr int kPauseFactor = 16;
constexpr auto kDiagnosisPauseMax = std::chrono::seconds(30);
// A process may have a thousand clients, and they all lose their connections together.
constexpr auto kProcessProbeInterval = std::chrono::milliseconds(100);

bool TakeTurnToProbe(std::chrono::steady_clock::time_point now) {
  static std::atomic<std::chrono::steady_clock::duration> next{};
  auto due = next.load();
  return now.time_since_epoch() >= due &&
         next.compare_exchange_strong(due, now.time_since_epoch() + kProcessProbeInterval);
}

}  // namespace

Diagnosis::Diagnosis(std::vector<std::string> endpoints) : endpoints_(std::move(endpoints)) {}

Diagnosis::~Diagnosis() { stop_ = true; }

Diagnosis::Finding Diagnosis::Ask(const CredentialsPtr& credentials) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (running_.valid() && running_.wait_for(Clock::duration(0)) == std::future_status::ready) {
    last_ = running_.get();
  }
  if (last_.credentials == credentials && Clock::now() < last_.holds_until) {
    return last_.finding;
  }
  if (!running_.valid() && TakeTurnToProbe(Clock::now())) {
    running_ = std::async(std::launch::async, &Diagnosis::ProbeAll, this, credentials);
  }
  return {};
}

Diagnosis::Round Diagnosis::ProbeAll(const CredentialsPtr& credentials) const {
  pthread_setname_np(pthread_self(), "tls-probe");
  const TlsClientContext context(*credentials);
  const Clock::time_point began = Clock::now();
  Finding finding = {"", true};
  for (const std::string& endpoint : endpoints_) {
    const absl::Status status = Probe(endpoint, context, stop_);
    finding.everywhere &= !status.ok();
    if (finding.misfit.empty()) finding.misfit = std::string(status.message());
  }
  const Clock::time_point now = Clock::now();
  const Clock::duration pause =
      finding.misfit.empty() ? kPauseFactor * (now - began) : Clock::duration(0);
  return {credentials, finding,
          now + std::clamp<Clock::duration>(pause, kProbeInterval, kDiagnosisPauseMax)};
}

}  // namespace rasputin::client
