// Converts certificates, keys and revocations between the bytes of files and OpenSSL's objects.
//
// Nothing here verifies a certificate. The functions are thread-safe and leave OpenSSL's queue of
// errors empty. An error continues a sentence that begins with the name of the file.

#ifndef RASPUTIN_API_IDENTITY_PEM_H_
#define RASPUTIN_API_IDENTITY_PEM_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

struct X509_crl_st;  // This is OpenSSL's X509_CRL.
struct evp_pkey_st;  // This is its EVP_PKEY.
struct x509_st;      // This is its X509.

namespace rasputin::api {

struct OpenSslDeleter {
  void operator()(x509_st* certificate) const;
  void operator()(evp_pkey_st* key) const;
  void operator()(X509_crl_st* revocations) const;
};
using CertificatePtr = std::unique_ptr<x509_st, OpenSslDeleter>;
using KeyPtr = std::unique_ptr<evp_pkey_st, OpenSslDeleter>;
using RevocationsPtr = std::unique_ptr<X509_crl_st, OpenSslDeleter>;

// Reads one or more certificates in PEM or DER. A damaged one is an error and is never skipped.
absl::StatusOr<std::vector<CertificatePtr>> ParseCertificates(absl::string_view bytes);
// Reads a private key in PEM or DER, as PKCS #8, SEC 1 or PKCS #1. It never asks for a passphrase.
absl::StatusOr<KeyPtr> ParseKey(absl::string_view bytes);
// Reads one or more lists of revoked certificates (CRLs) in PEM, or one in DER.
absl::StatusOr<std::vector<RevocationsPtr>> ParseRevocations(absl::string_view bytes);

std::string CertificatePem(const x509_st* certificate);
std::string CertificatesPem(const std::vector<CertificatePtr>& certificates);
// Returns the private key as PKCS #8.
std::string KeyPem(const evp_pkey_st* key);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_PEM_H_
