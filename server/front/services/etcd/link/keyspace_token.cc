// See keyspace_token.h.

#include "server/front/services/etcd/link/keyspace_token.h"

#include <glog/logging.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <cstddef>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "kv/format/key.h"

namespace rasputin::server {
namespace {

constexpr size_t kKeyedDigestBytes = 32;
constexpr size_t kTokenHeadBytes = 2 * sizeof(uint64_t) + kKeyedDigestBytes;
// This is enough for the longest name of a user.
constexpr size_t kTokenTextBytesMax = 1000;

}  // namespace

std::optional<KeyspaceToken> KeyspaceToken::Parse(absl::string_view text) {
  std::string bytes;
  if (text.size() > kTokenTextBytesMax || !absl::ConsumePrefix(&text, kKeyspaceTokenPrefix) ||
      !absl::WebSafeBase64Unescape(text, &bytes) || bytes.size() <= kTokenHeadBytes) {
    return std::nullopt;
  }
  return KeyspaceToken{kv::ReadFixed64(bytes),
                       kv::ReadFixed64(absl::string_view(bytes).substr(sizeof(uint64_t))),
                       bytes.substr(kTokenHeadBytes)};
}

std::string KeyspaceToken::Sign(absl::string_view secret, uint64_t password_changed) const {
  std::string head;
  kv::AppendFixed64(id, &head);
  kv::AppendFixed64(issued_ms, &head);
  const std::string digest =
      KeyedDigest(secret, absl::StrCat("token ", password_changed, " ", head, user));
  return absl::StrCat(kKeyspaceTokenPrefix,
                      absl::WebSafeBase64Escape(absl::StrCat(head, digest, user)));
}

std::string KeyedDigest(absl::string_view secret, absl::string_view message) {
  CHECK(!secret.empty());
  std::string digest(kKeyedDigestBytes, '\0');
  CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(message.data()), message.size(),
             reinterpret_cast<unsigned char*>(digest.data()), nullptr) != nullptr);
  return digest;
}

}  // namespace rasputin::server
