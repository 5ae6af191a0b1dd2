// Tells a client that gets no connection whether its credentials are the cause.
//
// It probes the configured endpoints on a thread that exists only meanwhile, at most once a second
// and only while it is asked. No method but the destructor waits. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_DIAGNOSIS_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_DIAGNOSIS_H_

#include <atomic>
#include <chrono>
#include <future>
#include <mutex>
#include <string>
#include <vector>

#include "client/internal/tls/credentials.h"

namespace rasputin::client {

class Diagnosis {
 public:
  struct Finding {
    std::string misfit;  // Names cause and remedy for one endpoint. It is empty if none is known.
    bool everywhere = false;  // No endpoint fits, so waiting for a connection is in vain.
  };

  explicit Diagnosis(std::vector<std::string> endpoints);
  ~Diagnosis();

  // Returns what was lately found for these credentials, and has the endpoints probed if that is
  // due.
  Finding Ask(const CredentialsPtr& credentials);

 private:
  using Clock = std::chrono::steady_clock;
  struct Round {
    CredentialsPtr credentials;
    Finding finding;
    Clock::time_point holds_until;
  };

  Round ProbeAll(const CredentialsPtr& credentials) const;

  const std::vector<std::string> endpoints_;
  std::atomic<bool> stop_{false};
  std::mutex mutex_;
  Round last_;
  std::future<Round> running_;  // Its destructor joins the thread, so it comes last.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_DIAGNOSIS_H_
