// Tells the operator of certificates that expire or do not work, by metrics and reminders.
//
// The files of the node and those of its keyspaces share this. Times count seconds from 1970-01-01
// UTC. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_CERTIFICATE_ALERTS_H_
#define RASPUTIN_SERVER_NET_TLS_CERTIFICATE_ALERTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

// Any thread calls these.
struct CertificateGauges {
  std::function<bool()> refused;
  // Returns when the first of the own certificates, or of the authorities, expires.
  std::function<int64_t(bool of_authorities)> expires_at_seconds;
};

// Adds the metrics with `labels`, which may be empty, and returns the counter of reloads.
Counter* AddCertificateMetrics(const CertificateGauges& gauges, const std::string& labels,
                               MetricsRegistry* registry);

class ExpiryReminders {
 public:
  // Returns true once a day from 30 days before the file expires, and when it does.
  bool IsDue(const std::string& file, int64_t expires_at_seconds, int64_t now_seconds);
  // Must follow a change of the files.
  void Reset() { due_at_seconds_.clear(); }

 private:
  std::map<std::string, int64_t> due_at_seconds_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_CERTIFICATE_ALERTS_H_
