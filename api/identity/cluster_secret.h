// The secret that the nodes of a cluster share (--secret-file), and the authority that it gives.
//
// The file is text, with one secret of 64 hexadecimal digits on each line. A '#' begins a comment.
// The first secret signs, and all are trusted, so that one can be replaced without an outage. No
// error shows a secret. The functions are thread-safe. They take milliseconds, so they do not
// belong on an event loop. Times count seconds from 1970-01-01 UTC.

#ifndef RASPUTIN_API_IDENTITY_CLUSTER_SECRET_H_
#define RASPUTIN_API_IDENTITY_CLUSTER_SECRET_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/authority.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/identity.h"

namespace rasputin::api {

// The Debian package and the image keep the secret here.
inline constexpr char kDefaultSecretFile[] = "/var/lib/rasputin/secret";

class ClusterSecret {
 public:
  // The steps that replace a secret, in their order.
  enum class Step : uint8_t { kAdd, kSwitch, kFinish };

  // Returns the content of a file with one new secret.
  static std::string NewText();
  // Writes such a file durably, with the mode 0640. Nobody sees it half written. If anything has
  // that name, it returns ALREADY_EXISTS, as all but one of several racing processes do.
  static absl::Status Create(const std::string& path);

  // An error names the file, the cause and the remedy. A missing file is NOT_FOUND, and one that
  // this user may not read is PERMISSION_DENIED.
  static absl::StatusOr<ClusterSecret> Read(const std::string& path);
  // Takes the content of a file, which errors call `name`.
  static absl::StatusOr<ClusterSecret> Parse(absl::string_view bytes, const std::string& name);

  // Returns the validity of a certificate that a program signs for itself, and keeps only in
  // memory. It holds whatever the clocks of other machines say, unless they are months ahead.
  static Validity OwnValidity(int64_t now_seconds);
  // Tells whether such a certificate must be signed anew. That is long before any warning.
  static bool IsDue(const CertificateFolder& own, int64_t now_seconds);

  // Returns a public name for each secret, the signer's first. It is the key id of the authority,
  // and has 64 hexadecimal digits.
  std::vector<std::string> fingerprints() const;
  // Returns the ca.crt that trusts all secrets.
  std::string authorities_pem() const;
  const Authority& signer() const { return secrets_.front().authority; }

  // Makes a key and a certificate for the `user` or the `hosts` of `holder`.
  absl::StatusOr<CertificateFolder> Issue(Identity holder, Validity validity) const;

  // Returns the content of the file after a step. It is empty if kAdd or kSwitch is repeated. A
  // step out of turn is FAILED_PRECONDITION.
  absl::StatusOr<std::string> TextAfter(Step step) const;

 private:
  struct Secret {
    std::string digits;
    bool is_old = false;  // It has signed until the last switch, as its comment says.
    Authority authority;
  };

  ClusterSecret() = default;

  std::vector<Secret> secrets_;  // There is at least one.
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_CLUSTER_SECRET_H_
