// Owns the certificates of the keyspaces whose ports have their own (--etcd-tls), and the thread
// for their handshakes. A slow key there thus delays no handshake between nodes.
//
// Files that would not work, or that would let more clients in by being absent, never replace those
// in use. The class has no timer of its own, and is thread-safe. Load and Reload wait for the disk.
// Times count seconds from 1970-01-01 UTC.

#ifndef RASPUTIN_SERVER_NET_TLS_KEYSPACE_TLS_H_
#define RASPUTIN_SERVER_NET_TLS_KEYSPACE_TLS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/net/tls/certificate_alerts.h"
#include "server/net/tls/handshaker.h"
#include "server/net/tls/keyspace_files.h"
#include "server/net/tls/trust.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class KeyspaceTls {
 public:
  // The registry must outlive this object, and must not be rendered after it.
  KeyspaceTls(const Flags& flags, MetricsRegistry* registry);

  // Reads the files for the first time, before any other method. An error is one sentence for the
  // user. Like etcd, it takes a certificate that has expired.
  absl::Status Load(int64_t now_seconds);
  // Reads them again. It logs a fault once, and an expiry once a day.
  void Reload(int64_t now_seconds);

  // Returns null for a keyspace that the flag does not name.
  const Trust* Find(const std::string& keyspace) const;
  Handshaker* handshaker() { return &handshaker_; }
  // See Credentials::expiries. Each path has a slash, unlike the names of the node's own files.
  std::map<std::string, int64_t> Expiries() const;
  // Returns whether the last reading found files of any port that would not work.
  bool RefusesFiles() const;

 private:
  struct Port {
    KeyspaceTlsPaths paths;
    Trust trust{Trust::RefusedKeys()};
    std::atomic<bool> refused{false};
    std::atomic<int64_t> expires_at_seconds{0};  // It is that of the port's own certificate.
    std::atomic<int64_t> authorities_expire_at_seconds{0};
    // The mutex guards these.
    KeyspaceFiles in_use;
    std::string logged_fault;
    ExpiryReminders reminders;
  };

  // Returns false if the files are those in use.
  absl::StatusOr<bool> Read(Port* port, int64_t now_seconds) const;
  void ReloadPort(const std::string& keyspace, Port* port, int64_t now_seconds);
  void AddMetrics();

  const bool needs_authorities_;
  MetricsRegistry* const registry_;
  Counter* reloads_ = nullptr;
  std::mutex mutex_;
  std::map<std::string, Port> ports_;  // The keys never change.
  Handshaker handshaker_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_KEYSPACE_TLS_H_
