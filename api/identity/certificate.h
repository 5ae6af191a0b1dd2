// Reads what a certificate says about its holder.
//
// Nothing here verifies a signature or a date. The functions are thread-safe.

#ifndef RASPUTIN_API_IDENTITY_CERTIFICATE_H_
#define RASPUTIN_API_IDENTITY_CERTIFICATE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "api/identity/identity.h"
#include "api/identity/pem.h"

namespace rasputin::api {

// Returns the holder of a certificate. The certificate must have exactly one URI name, as names.h
// defines it, and must not be an authority's. The common name never counts. The caller compares the
// cluster. An error is safe to log.
absl::StatusOr<Identity> IdentityOf(const x509_st* certificate);

// Returns the holder of the first certificate in a file, or in the tls.crt of a folder.
absl::StatusOr<Identity> ReadIdentity(const std::string& path);
// Returns all certificates of a file, at least one. An error names the file.
absl::StatusOr<std::vector<CertificatePtr>> ReadCertificates(const std::string& file);

// Tells whether the certificate may sign others.
bool IsAuthority(const x509_st* certificate);
// Returns the SHA-256 of the SubjectPublicKeyInfo, as 64 hexadecimal digits.
std::string KeyIdOf(const x509_st* certificate);
// Returns the subject on one line of ASCII, such as "CN=web,O=rasputin".
std::string SubjectOf(const x509_st* certificate);

// These times count seconds from 1970-01-01 UTC. A date that cannot be read gives 0.
int64_t ValidFromSeconds(const x509_st* certificate);
int64_t ExpiresAtSeconds(const x509_st* certificate);
// Formats such a time, as in "2030-01-31 12:00:00 UTC".
std::string DateText(int64_t seconds);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_CERTIFICATE_H_
