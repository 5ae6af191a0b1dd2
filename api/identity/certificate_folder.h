// Reads and checks the folder that --certs-dir names.
//
// The files have the names that Kubernetes and cert-manager use. Reading is thread-safe. It waits
// for the disk and verifies signatures, so it does not belong on an event loop.

#ifndef RASPUTIN_API_IDENTITY_CERTIFICATE_FOLDER_H_
#define RASPUTIN_API_IDENTITY_CERTIFICATE_FOLDER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "api/identity/identity.h"

namespace rasputin::api {

inline constexpr char kAuthoritiesFile[] = "ca.crt";
inline constexpr char kClientAuthoritiesFile[] = "client-ca.crt";
inline constexpr char kCertificateFile[] = "tls.crt";
inline constexpr char kKeyFile[] = "tls.key";

// This long before a certificate expires, its holder is warned.
inline constexpr int64_t kExpiryWarningSeconds = int64_t{30} * 24 * 3600;

enum class FolderUse : uint8_t {
  // The certificate must be a node's, name a host, and serve for both ends of a connection. An
  // authority of ca.crt must have signed it.
  kNode,
  // The folder may hold only ca.crt. A certificate may come from any authority.
  kClient,
};

// Holds the files as plain PEM, whatever their encoding on the disk was.
struct CertificateFolder {
  // Tells whether both hold the same certificates and key.
  bool operator==(const CertificateFolder& other) const;

  std::string authorities_pem;         // From ca.crt.
  std::string client_authorities_pem;  // From a node's client-ca.crt. It is empty without one.
  std::string chain_pem;  // From tls.crt: the holder's certificate, then any intermediate ones.
  std::string key_pem;    // From tls.key. It is a secret.
  // The holder. Without tls.crt it is not set, and the chain and the key are empty.
  std::optional<Identity> identity;
  // When the folder stops working, because the certificate or an authority that it needs expires.
  int64_t expires_at_seconds = 0;
};

// Returns the folder if it works at `now_seconds`, which counts from 1970-01-01 UTC. An error names
// the file, the cause and the remedy, and never shows a key.
absl::StatusOr<CertificateFolder> ReadCertificateFolder(const std::string& path, FolderUse use,
                                                        int64_t now_seconds);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_CERTIFICATE_FOLDER_H_
