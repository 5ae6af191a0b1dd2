// Makes keys of P-256 and signs certificates for them.
//
// An Authority touches no file and reads no clock. Its const functions are thread-safe.

#ifndef RASPUTIN_API_IDENTITY_AUTHORITY_H_
#define RASPUTIN_API_IDENTITY_AUTHORITY_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/identity.h"
#include "api/identity/pem.h"

namespace rasputin::api {

// Says when a certificate is valid, in seconds since 1970-01-01 UTC.
struct Validity {
  static constexpr int64_t kDaySeconds = int64_t{24} * 3600;

  // Ends `days` after now. It begins a day before now, for machines whose clocks are behind.
  static Validity Days(int64_t now_seconds, int64_t days) {
    return {now_seconds - kDaySeconds, now_seconds + days * kDaySeconds};
  }

  int64_t from_seconds = 0;
  int64_t until_seconds = 0;
};

struct IssuedCertificate {
  std::string certificate_pem;
  std::string key_pem;
};

class Authority {
 public:
  static constexpr size_t kSecretBytes = 32;

  // Makes a new authority. Several for one cluster can stand in one ca.crt.
  static absl::StatusOr<Authority> Create(absl::string_view cluster, Validity validity);
  // Derives the authority of a cluster's secret, which has kSecretBytes. Its certificate never
  // expires, and differs only in its signature from one call to the next. Stores and the ca.crt of
  // applications depend on the result, so it must never change.
  static absl::StatusOr<Authority> Derive(absl::string_view secret);
  // Restores what Create made. `certificates` may also hold those of other authorities.
  static absl::StatusOr<Authority> Restore(absl::string_view certificates, absl::string_view key);

  // Makes a new key and its certificate for the `cluster`, `user` and `hosts` of `holder`. A node
  // needs at least one host. A user has none, and its certificate cannot be used by a server.
  absl::StatusOr<IssuedCertificate> Issue(const Identity& holder, Validity validity) const;
  // Does the same for a key that exists.
  absl::StatusOr<CertificatePtr> Certify(const Identity& holder, evp_pkey_st* key,
                                         Validity validity) const;
  // Tells whether this authority has signed the certificate.
  bool HasSigned(const x509_st* certificate) const;

  const std::string& cluster() const { return cluster_; }
  const x509_st* certificate() const { return certificate_.get(); }
  std::string certificate_pem() const { return CertificatePem(certificate_.get()); }
  std::string key_pem() const { return KeyPem(key_.get()); }

 private:
  Authority(std::string cluster, CertificatePtr certificate, KeyPtr key);

  std::string cluster_;
  CertificatePtr certificate_;
  KeyPtr key_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_AUTHORITY_H_
