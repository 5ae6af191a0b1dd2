// Keeps the operator's tree of certificates: the authority, and a folder for each node and user.
//
// README.md describes the layout and the steps that change the authority. One process at a time may
// change a tree. A mistake in the arguments is INVALID_ARGUMENT, and changes nothing.

#ifndef RASPUTIN_API_IDENTITY_CERTIFICATE_TREE_H_
#define RASPUTIN_API_IDENTITY_CERTIFICATE_TREE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/identity/authority.h"
#include "api/identity/identity.h"
#include "api/identity/pem.h"

namespace rasputin::api {

inline constexpr char kAuthorityFolder[] = "authority";
inline constexpr char kPublicFolder[] = "public";

struct CertificateOrder {
  Identity holder;     // Only `user` or `hosts` counts. The hosts come from CanonicalHost.
  int64_t days = 0;    // With 0, a node's certificate lasts five years and a user's one year.
  std::string folder;  // If it is empty, the folder lies in the tree and has the holder's name.
  // The folder must exist, and gets a new key. If one host is given, a node keeps all that it had.
  bool renew = false;
};

class CertificateTree {
 public:
  using Folders = std::vector<std::string>;

  // Makes an authority, the public folder and the ordered ones, and returns the latter. It never
  // replaces an authority.
  static absl::StatusOr<Folders> Create(const std::string& path, const std::string& cluster,
                                        const std::vector<CertificateOrder>& orders,
                                        int64_t now_seconds);
  static absl::StatusOr<CertificateTree> Open(const std::string& path, int64_t now_seconds);
  // Returns the sorted folders that hold a ca.crt, apart from the authority's.
  static absl::StatusOr<Folders> List(const std::string& path);

  // Writes one folder and returns its path. A renewal also tells which key it has replaced.
  absl::StatusOr<std::string> Issue(const CertificateOrder& order,
                                    std::string* old_key_id = nullptr) const;

  // These are the three steps that change the authority. Each may be repeated if it broke off, is
  // refused out of turn, and returns the folders to hand out. Open the tree again after a step.
  absl::StatusOr<Folders> AddAuthority() const;
  absl::StatusOr<Folders> SwitchAuthority() const;
  absl::StatusOr<Folders> RemoveOldAuthority() const;

 private:
  CertificateTree(std::string path, int64_t now_seconds, Authority signer,
                  std::vector<CertificatePtr> trusted);

  // Puts `authorities_pem` in the place of `trusted_` in each folder, last in the authority's own.
  absl::StatusOr<Folders> Distribute(const std::string& authorities_pem) const;
  // Returns the folder's certificate if an authority of this tree has signed it, or else null.
  absl::StatusOr<CertificatePtr> OwnCertificate(const std::string& folder) const;

  std::string path_;
  int64_t now_seconds_;
  Authority signer_;
  std::vector<CertificatePtr> trusted_;  // There are two while the authority changes.
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_CERTIFICATE_TREE_H_
