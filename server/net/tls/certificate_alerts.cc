// Implements certificate_alerts.h.

#include "server/net/tls/certificate_alerts.h"

#include <algorithm>
#include <ctime>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate_folder.h"

namespace rasputin::server {
namespace {

constexpr int64_t kWarningIntervalSeconds = int64_t{24} * 3600;

}  // namespace

Counter* AddCertificateMetrics(const CertificateGauges& gauges, const std::string& labels,
                               MetricsRegistry* registry) {
  const auto seconds_left = [gauges](bool of_authorities) {
    return gauges.expires_at_seconds(of_authorities) - time(nullptr);
  };
  registry->AddGauge(
      "rasputin_tls_folder_refused",
      "1 if the node refuses the present files of --secret-file, --certs-dir or --etcd-tls, and so "
      "may not start "
      "again.",
      [gauges] { return gauges.refused() ? 1.0 : 0.0; }, labels);
  for (const bool of_authorities : {false, true}) {
    registry->AddGauge(
        "rasputin_tls_expiry_seconds",
        "Time until the node's certificate, or an authority that it needs, expires.",
        [seconds_left, of_authorities] {
          return static_cast<double>(seconds_left(of_authorities));
        },
        absl::StrCat(of_authorities ? "file=\"ca.crt\"" : "file=\"tls.crt\"",
                     labels.empty() ? "" : ",", labels));
  }
  registry->AddGauge(
      "rasputin_tls_expires_soon",
      "1 if the node's certificate or an authority expires within 30 days.",
      [seconds_left] {
        const int64_t left = std::min(seconds_left(false), seconds_left(true));
        return left <= api::kExpiryWarningSeconds ? 1.0 : 0.0;
      },
      labels);
  return registry->AddCounter(
      "rasputin_tls_reloads_total",
      "Times that the node took new files from --secret-file, --certs-dir or --etcd-tls.", labels);
}

bool ExpiryReminders::IsDue(const std::string& file, int64_t expires_at_seconds,
                            int64_t now_seconds) {
  int64_t& due_at = due_at_seconds_[file];
  if (now_seconds < std::max(due_at, expires_at_seconds - api::kExpiryWarningSeconds)) {
    return false;
  }
  due_at = now_seconds + kWarningIntervalSeconds;
  if (now_seconds < expires_at_seconds) due_at = std::min(due_at, expires_at_seconds);
  return true;
}

}  // namespace rasputin::server
