// Finds out who makes a call, from the certificate of its connection and from its headers.
//
// The class is not thread-safe: each executor has its own. It remembers the credentials that it has
// accepted until the permissions change. For those it neither locks, hashes nor allocates. Times
// are in seconds since 1970-01-01 UTC.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_AUTHENTICATOR_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_AUTHENTICATOR_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/identity.h"
#include "server/front/access/permissions.h"
#include "server/front/access/permissions_holder.h"
#include "server/front/access/principal.h"

namespace rasputin::server {

struct CallCredentials {
  bool encrypted = false;
  const api::Identity* certificate = nullptr;      // The handshake has verified it.
  std::optional<absl::string_view> authorization;  // The value of that header.
  bool authorization_repeated = false;
  bool scheme_optional = false;  // etcd's clients send the bare token.
};

// Returns the token of a call without its scheme, or nothing.
absl::string_view TokenTextOf(const CallCredentials& credentials);
// Returns the id in the token of a call, valid or not, or nothing.
absl::string_view TokenIdOf(const CallCredentials& credentials);
// These two return errors of Authenticate.
absl::Status NoCopyOfPermissions();
absl::Status KeyIsRefused();
// Only a caller who has shown the secret of the token gets this error.
absl::Status TokenHasExpired();

class Authenticator {
 public:
  struct Options {
    bool admits_plaintext = false;
    // An older copy admits only root. With 0, an old copy ends only stale reads.
    uint64_t permissions_age_max_seconds = 0;
  };
  using Result = absl::StatusOr<std::shared_ptr<const Principal>>;

  Authenticator(const Options& options, const PermissionsHolder* holder)
      : options_(options), holder_(holder) {}

  // Every credential of the call must be valid. Beside a certificate, the token says who calls.
  // The error is UNAUTHENTICATED, or UNAVAILABLE if this node's permissions are missing or too old.
  Result Authenticate(const CallCredentials& credentials, int64_t now_seconds);
  // Returns whether a restore of the permissions may yet make the credentials valid. That is so
  // while one runs, and in a cluster whose only users are administrators, who could run it.
  bool AwaitsPermissions(const CallCredentials& credentials) const;
  // Returns false if the caller's permissions are in the copy, and that is too old for stale reads.
  bool AllowsStaleReads(const Principal& principal, int64_t now_seconds) const;
  // See PermissionsHolder::generation.
  uint64_t generation() const { return holder_->generation(); }

 private:
  struct KnownToken {
    std::string text;
    std::shared_ptr<const Principal> principal;
  };

  void Refresh();
  uint64_t AgeOfCopy(int64_t now_seconds) const;
  absl::Status CheckCopy(int64_t now_seconds) const;
  Result ByCertificate(const api::Identity& certificate, int64_t now_seconds);
  Result ByToken(absl::string_view text, int64_t now_seconds);
  Result VerifyToken(absl::string_view text);

  const Options options_;
  const PermissionsHolder* const holder_;
  const std::shared_ptr<const Principal> anonymous_ = std::make_shared<const Principal>();
  uint64_t generation_ = 0;
  std::shared_ptr<const Permissions> permissions_;
  absl::flat_hash_map<std::string, std::shared_ptr<const Principal>> by_key_id_;
  absl::flat_hash_map<std::string, KnownToken> by_token_id_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_AUTHENTICATOR_H_
