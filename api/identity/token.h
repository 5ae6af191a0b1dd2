// Makes and checks bearer tokens, which read rsp_ID_SECRET.
//
// ID has 16 and SECRET 64 lower-case hexadecimal digits. The functions are thread-safe, and all but
// SecureRandomBytes are pure. They do not know to whom a token belongs or when it expires.

#ifndef RASPUTIN_API_IDENTITY_TOKEN_H_
#define RASPUTIN_API_IDENTITY_TOKEN_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::api {

inline constexpr size_t kTokenRandomBytes = 40;

struct NewToken {
  std::string text;         // The whole token, which is shown once.
  std::string id;           // It is no secret.
  std::string secret_hash;  // The 32 bytes that the cluster keeps.
};

// The views point into the parsed text.
struct TokenParts {
  absl::string_view id;
  absl::string_view secret;
};

// Returns bytes that nobody can predict. The process ends if the system has none to give.
std::string SecureRandomBytes(size_t count);

// Makes a token of exactly kTokenRandomBytes random bytes.
NewToken MakeToken(absl::string_view random_bytes);
// Splits a token. It accepts nothing around it, and does not allocate.
std::optional<TokenParts> ParseToken(absl::string_view text);
bool IsTokenId(absl::string_view text);

// Returns the SHA-256 of TokenParts::secret.
std::string HashSecret(absl::string_view secret);
// Tells in constant time whether the secret has this hash. It neither allocates nor locks.
bool SecretMatches(absl::string_view secret, absl::string_view secret_hash);
// Compares in a time that depends only on the lengths.
bool EqualInConstantTime(absl::string_view a, absl::string_view b);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_TOKEN_H_
