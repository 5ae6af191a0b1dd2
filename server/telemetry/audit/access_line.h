// Builds the lines of access.log, whose fields README.md lists.
//
// The functions are pure. They take only names, ids and switches from a message, never a key, a
// value or a secret.

#ifndef RASPUTIN_SERVER_TELEMETRY_AUDIT_ACCESS_LINE_H_
#define RASPUTIN_SERVER_TELEMETRY_AUDIT_ACCESS_LINE_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/telemetry/audit/audit.h"

namespace rasputin::server {

// All texts are short, and need no escaping in JSON.
struct AccessLine {
  std::string principal;
  std::string credential_id;
  std::string address;
  std::string call;
  std::string collection;
  std::map<std::string, std::string> target;  // The values are JSON.
  absl::StatusCode outcome = absl::StatusCode::kOk;
  uint64_t count = 1;
};

AccessLine LineOf(const AuditedCall& call, absl::StatusCode outcome);
// Adds what the call at `path` acts on. The program must contain the protos of its service.
void AddTarget(const std::string& path, const absl::Cord& request, const absl::Cord& response,
               AccessLine* line);

// Both return one JSON object and a newline. `wall_us` counts microseconds from 1970-01-01 UTC.
std::string FormatLine(int64_t wall_us, const AccessLine& line);
std::string FormatLoss(int64_t wall_us, uint64_t lost_lines);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_AUDIT_ACCESS_LINE_H_
