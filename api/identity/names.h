// Defines the names of clusters, users and roles, and their URI in a certificate.
//
// The functions are pure and do not use OpenSSL.

#ifndef RASPUTIN_API_IDENTITY_NAMES_H_
#define RASPUTIN_API_IDENTITY_NAMES_H_

#include <cstddef>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/identity.h"

namespace rasputin::api {

inline constexpr char kDefaultCluster[] = "rasputin";
inline constexpr size_t kNameBytesMax = 64;

// A name has 1 to 64 of the characters a-z, 0-9, '.', '_' and '-', and begins with a letter or
// digit.
bool IsValidName(absl::string_view name);
// Returns INVALID_ARGUMENT with that rule. `what` is "user", "role" or "cluster". The error does
// not repeat the name, which may be a secret in the wrong place.
absl::Status CheckName(absl::string_view what, absl::string_view name);

// Tells whether the text has the form of Identity::key_id: 64 lower-case hexadecimal digits.
bool IsKeyId(absl::string_view text);

// Returns spiffe://CLUSTER/node or spiffe://CLUSTER/user/NAME.
std::string IdentityUri(const Identity& identity);
// Accepts exactly these two forms with valid names, and sets `cluster` and `user`. It decodes and
// normalises nothing, so each identity has one spelling.
absl::StatusOr<Identity> ParseIdentityUri(absl::string_view uri);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_NAMES_H_
