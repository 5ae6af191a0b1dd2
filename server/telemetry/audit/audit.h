// The interface through which the ports report changes, refusals and plaintext.
//
// Any thread may call it. No method waits for a disk, and memory stays bounded. All texts may be
// any bytes of any length: they are cut and escaped here.

#ifndef RASPUTIN_SERVER_TELEMETRY_AUDIT_AUDIT_H_
#define RASPUTIN_SERVER_TELEMETRY_AUDIT_AUDIT_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

struct AuditedCall {
  std::string principal;      // The user's name, "(node)", or empty if the caller is not known.
  std::string credential_id;  // The id of the token, or the key id of the certificate.
  std::string address;
  std::string path;        // For example "/rasputin.auth.v1.AuthService/PutUser".
  std::string collection;  // It may be empty. For a change, the request tells it.
};

class Audit {
 public:
  virtual ~Audit() = default;

  // Reports the end of an admitted call that needs `manage`, `operate` or `admin`, or that changes
  // a token. If its client has left, `code` is kUnknown. Only names and ids are taken from the two
  // encoded messages. `response` may be empty.
  virtual void OnChange(const AuditedCall& call, const absl::Cord& request, absl::StatusCode code,
                        const absl::Cord& response) = 0;
  // Reports a call that was refused with kUnauthenticated or kPermissionDenied.
  virtual void OnRefusal(const AuditedCall& call, absl::StatusCode code) = 0;
  // Reports that an IP address uses plaintext although the node offers TLS. This takes a lock, so
  // call it about once a second for a connection in use, also during long streams.
  virtual void OnPlaintext(absl::string_view address, bool peer_port) = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_AUDIT_AUDIT_H_
