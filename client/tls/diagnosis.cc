// See diagnosis.h.

#include "client/tls/diagnosis.h"

#include <pthread.h>

#include <utility>

#include "absl/status/status.h"
#include "client/tls/probe.h"
#include "client/tls/tls_session.h"

namespace rasputin::client {
namespace {

constexpr auto kProbeInterval = std::chrono::seconds(1);

}  // namespace

Diagnosis::Diagnosis(std::vector<std::string> endpoints) : endpoints_(std::move(endpoints)) {}

Diagnosis::~Diagnosis() { stop_ = true; }

Diagnosis::Finding Diagnosis::Ask(const CredentialsPtr& credentials) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (running_.valid() && running_.wait_for(Clock::duration(0)) == std::future_status::ready) {
    last_ = running_.get();
  }
  if (last_.credentials == credentials && Clock::now() < last_.ended + kProbeInterval) {
    return last_.finding;
  }
  if (!running_.valid()) {
    running_ = std::async(std::launch::async, &Diagnosis::ProbeAll, this, credentials);
  }
  return {};
}

Diagnosis::Round Diagnosis::ProbeAll(const CredentialsPtr& credentials) const {
  pthread_setname_np(pthread_self(), "tls-probe");
  const TlsClientContext context(*credentials);
  Finding finding = {"", true};
  for (const std::string& endpoint : endpoints_) {
    const absl::Status status = Probe(endpoint, context, stop_);
    finding.everywhere &= !status.ok();
    if (finding.misfit.empty()) finding.misfit = std::string(status.message());
  }
  return {credentials, finding, Clock::now()};
}

}  // namespace rasputin::client
