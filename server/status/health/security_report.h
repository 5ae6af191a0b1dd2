// Describes how a node's ports are protected, for `rasputin cluster status`.
//
// The function does not block and is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_SECURITY_REPORT_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_SECURITY_REPORT_H_

#include <cstdint>
#include <map>
#include <string>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/audit/node_audit.h"

namespace rasputin::server {

// `expiries` gives the end of each file's certificate, in seconds since 1970-01-01 UTC.
admin::v1::StoreSecurity ReportSecurity(const Flags& flags, const NodeAudit& audit,
                                        const std::map<std::string, int64_t>& expiries);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_SECURITY_REPORT_H_
