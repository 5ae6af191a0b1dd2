// See token.h.

#include "api/identity/token.h"

#include <glog/logging.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace rasputin::api {
namespace {

constexpr absl::string_view kPrefix = "rsp_";
constexpr size_t kIdDigits = 16;
constexpr size_t kSecretDigits = 64;
static_assert(kIdDigits + kSecretDigits == 2 * kTokenRandomBytes);

// It does not branch on the digits, which may be secret.
bool IsHex(absl::string_view text) {
  unsigned valid = 1;
  for (const char c : text) {
    const unsigned digit = static_cast<unsigned char>(c - '0') < 10;
    const unsigned letter = static_cast<unsigned char>(c - 'a') < 6;
    valid &= digit | letter;
  }
  return valid != 0;
}

// The replacements of these functions allocate for each hash, and may take a lock.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
std::array<char, SHA256_DIGEST_LENGTH> Sha256(absl::string_view bytes) {
  std::array<char, SHA256_DIGEST_LENGTH> hash;
  SHA256_CTX state;
  CHECK(SHA256_Init(&state) == 1 && SHA256_Update(&state, bytes.data(), bytes.size()) == 1 &&
        SHA256_Final(reinterpret_cast<unsigned char*>(hash.data()), &state) == 1);
  return hash;
}
#pragma GCC diagnostic pop

}  // namespace

std::string SecureRandomBytes(size_t count) {
  std::string bytes(count, '\0');
  CHECK(RAND_priv_bytes_ex(nullptr, reinterpret_cast<unsigned char*>(bytes.data()), count, 0) == 1)
      << "OpenSSL has no source of random numbers";
  return bytes;
}

NewToken MakeToken(absl::string_view random_bytes) {
  CHECK_EQ(random_bytes.size(), kTokenRandomBytes);
  const std::string id = absl::BytesToHexString(random_bytes.substr(0, kIdDigits / 2));
  const std::string secret = absl::BytesToHexString(random_bytes.substr(kIdDigits / 2));
  return {absl::StrCat(kPrefix, id, "_", secret), id, HashSecret(secret)};
}

std::optional<TokenParts> ParseToken(absl::string_view text) {
  if (!absl::ConsumePrefix(&text, kPrefix) || text.size() != kIdDigits + 1 + kSecretDigits ||
      text[kIdDigits] != '_') {
    return std::nullopt;
  }
  const TokenParts parts = {text.substr(0, kIdDigits), text.substr(kIdDigits + 1)};
  if (!IsHex(parts.id) || !IsHex(parts.secret)) return std::nullopt;
  return parts;
}

bool IsTokenId(absl::string_view text) { return text.size() == kIdDigits && IsHex(text); }

std::string HashSecret(absl::string_view secret) {
  const auto hash = Sha256(secret);
  return std::string(hash.data(), hash.size());
}

bool SecretMatches(absl::string_view secret, absl::string_view secret_hash) {
  const auto hash = Sha256(secret);
  return EqualInConstantTime({hash.data(), hash.size()}, secret_hash);
}

bool EqualInConstantTime(absl::string_view a, absl::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace rasputin::api
