// Reads a node's certificate folder into its Trust, and warns before a certificate expires.
//
// Files that would not work never replace those in use. The class has no timer of its own. It is
// thread-safe, and waits for the disk. Times count seconds from 1970-01-01 UTC.

#ifndef RASPUTIN_SERVER_NET_TLS_FOLDER_WATCH_H_
#define RASPUTIN_SERVER_NET_TLS_FOLDER_WATCH_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/identity/certificate_folder.h"
#include "server/net/tls/certificate_alerts.h"
#include "server/net/tls/trust.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class FolderWatch {
 public:
  // The certificate must name `advertise_host`. `trust` must outlive this object and the registry's
  // use.
  FolderWatch(std::string path, std::string advertise_host, Trust* trust,
              MetricsRegistry* registry);

  // Reads the folder for the first time. An error is one sentence for the user.
  absl::Status Load(int64_t now_seconds);
  // Reads it again, and returns true if other files are in use now. It logs a fault once, and an
  // expiry once a day.
  bool Reload(int64_t now_seconds);
  // Returns whether the last reading found files that would not work.
  bool RefusesFiles() const { return refused_; }

 private:
  // Returns false if the folder holds the files that are in use.
  absl::StatusOr<bool> Read(int64_t now_seconds);
  void WarnOfExpiry(int64_t now_seconds);

  const std::string path_;
  const std::string advertise_host_;
  Trust* const trust_;
  MetricsRegistry* const registry_;
  Counter* reloads_ = nullptr;
  std::atomic<bool> refused_{false};

  std::mutex mutex_;  // Guards the rest.
  api::CertificateFolder in_use_;
  std::string logged_fault_;
  ExpiryReminders reminders_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_FOLDER_WATCH_H_
