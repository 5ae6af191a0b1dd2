// See security_report.h.

#include "server/status/health/security_report.h"

#include <ctime>

#include "api/route/host_port.h"
#include "server/os/flags/plaintext_warning.h"

namespace rasputin::server {

namespace {

constexpr int64_t kExpiryNoticeSeconds = int64_t{30} * 86400;

admin::v1::TlsMode ToProto(TlsMode mode) {
  switch (mode) {
    case TlsMode::kOff:
      return admin::v1::TLS_MODE_OFF;
    case TlsMode::kOptional:
      return admin::v1::TLS_MODE_OPTIONAL;
    case TlsMode::kRequired:
      return admin::v1::TLS_MODE_REQUIRED;
    case TlsMode::kUnset:
      break;
  }
  return admin::v1::TLS_MODE_UNSPECIFIED;
}

}  // namespace

admin::v1::StoreSecurity ReportSecurity(const Flags& flags, const NodeAudit& audit,
                                        const std::map<std::string, int64_t>& expiries) {
  admin::v1::StoreSecurity security;
  security.set_tls(ToProto(flags.tls));
  if (IsOpenInPlaintext(flags)) {
    const std::string first_host = flags.listen_host.substr(0, flags.listen_host.find(','));
    security.set_open_address(api::JoinHostPort(first_host, flags.cli_port));
  }
  audit.DescribePlaintext(&security);
  for (const auto& [file, end] : expiries) {
    if (end > std::time(nullptr) + kExpiryNoticeSeconds) continue;
    admin::v1::ExpiringCertificate* certificate = security.add_expiring_certificates();
    certificate->set_file(file);
    certificate->set_expires_at_seconds(end);
  }
  return security;
}

}  // namespace rasputin::server
