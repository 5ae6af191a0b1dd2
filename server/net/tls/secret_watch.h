// Reads a node's --secret-file into its Trust, and signs the node's certificate with it.
//
// A file that would not work never replaces the secrets in use, which then go on signing. The class
// has no timer of its own. It is thread-safe, and waits for the disk. Times count seconds from
// 1970-01-01 UTC.

#ifndef RASPUTIN_SERVER_NET_TLS_SECRET_WATCH_H_
#define RASPUTIN_SERVER_NET_TLS_SECRET_WATCH_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/cluster_secret.h"
#include "server/net/tls/trust.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

// Returns the names of the loopback, and the present name and addresses of this machine.
std::vector<std::string> HostsOfThisMachine();

class SecretWatch {
 public:
  using Hosts = std::vector<std::string>;

  // The certificate names those of `hosts()` that a certificate can hold. `trust` must outlive this
  // object and the registry's use.
  SecretWatch(std::string path, std::function<Hosts()> hosts, Trust* trust,
              MetricsRegistry* registry);

  // Reads the file for the first time. An error is one sentence for the user.
  absl::Status Load(int64_t now_seconds);
  // Reads it again, and returns true if the node has a new certificate. That happens if the secrets
  // have changed, if there is a new host, and long before the expiry. It logs a fault once.
  bool Reload(int64_t now_seconds);
  // Returns whether the last reading found a file that would not work.
  bool RefusesFile() const { return refused_; }
  // Returns those of the secrets in use, and none before Load has succeeded.
  std::vector<std::string> fingerprints() const;

 private:
  using SecretPtr = std::shared_ptr<const api::ClusterSecret>;

  // The callers of these hold `mutex_`.
  absl::StatusOr<SecretPtr> Read() const;
  bool NeedsCertificate(int64_t now_seconds) const;
  absl::Status Use(SecretPtr secret, int64_t now_seconds);

  const std::string path_;
  const std::function<Hosts()> hosts_;
  Trust* const trust_;
  MetricsRegistry* const registry_;
  Counter* reloads_ = nullptr;
  std::atomic<bool> refused_{false};

  mutable std::mutex mutex_;  // Guards the rest.
  SecretPtr secret_;
  api::CertificateFolder own_;
  std::string logged_fault_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_SECRET_WATCH_H_
