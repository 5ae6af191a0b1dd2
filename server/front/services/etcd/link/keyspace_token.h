// Makes and checks the tokens of a keyspace's own users [E-32].
//
// A token is "rsk_" and, in Base64 for URLs, an id, a time, an HMAC-SHA-256 and the user's name.
// The HMAC also covers the revision at which he got his password. The functions are pure, and do
// not judge the age of a token.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACE_TOKEN_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACE_TOKEN_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::server {

inline constexpr absl::string_view kKeyspaceTokenPrefix = "rsk_";

struct KeyspaceToken {
  // Returns what a text claims to be. Only comparing it with the result of Sign proves that.
  static std::optional<KeyspaceToken> Parse(absl::string_view text);
  // `secret` is that of the keyspace.
  std::string Sign(absl::string_view secret, uint64_t password_changed) const;

  uint64_t id = 0;  // It is random, and not 0.
  uint64_t issued_ms = 0;
  std::string user;
};

// Returns the 32 bytes of an HMAC-SHA-256.
std::string KeyedDigest(absl::string_view secret, absl::string_view message);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACE_TOKEN_H_
