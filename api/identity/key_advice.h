// Warns of keys with which nodes and OpenSSL work, but some stock gRPC clients do not.
//
// Those clients bring BoringSSL with them. In a handshake it takes only RSA, P-256 and P-384, for
// either side. An authority may also use P-521 and Ed25519. The function is thread-safe.

#ifndef RASPUTIN_API_IDENTITY_KEY_ADVICE_H_
#define RASPUTIN_API_IDENTITY_KEY_ADVICE_H_

#include <string>

#include "api/identity/certificate_folder.h"

namespace rasputin::api {

// Returns a sentence that names the file, its key, the clients and the remedy. It is empty if all
// clients can work with the folder, which was read from `path`.
std::string KeyAdvice(const CertificateFolder& folder, const std::string& path);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_KEY_ADVICE_H_
