// Implements console_gate.h.

#include "client/cli/monitoring/console_gate.h"

#include <openssl/crypto.h>
#include <sys/random.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

HttpResponse TextPage(int code, const char* sentence) {
  return {code, "text/plain; charset=utf-8", absl::StrCat(sentence, "\n")};
}

// The time that this takes does not tell how much of the secret was right.
bool BeginsWithSecret(const std::string& path, const std::string& prefix) {
  return path.size() >= prefix.size() &&
         CRYPTO_memcmp(path.data(), prefix.data(), prefix.size()) == 0 &&
         (path.size() == prefix.size() || path[prefix.size()] == '/');
}

}  // namespace

absl::StatusOr<std::string> NewConsoleSecret() {
  std::string bytes(16, '\0');
  if (getentropy(bytes.data(), bytes.size()) != 0) {
    return absl::UnavailableError(absl::StrCat(
        "the system gives no random bytes: ", strerror(errno), "; allow the call getrandom"));
  }
  return absl::BytesToHexString(bytes);
}

HttpServer::LateHandler BehindSecret(std::string secret, HttpServer::LateHandler inner) {
  return [prefix = "/" + std::move(secret), inner = std::move(inner)](HttpRequest request,
                                                                      const HttpReply& reply) {
    if (!IsAddressOrLocalhost(request.host)) {
      return ReplyWith(reply, TextPage(403, "Open the console as 127.0.0.1 or localhost."));
    }
    if (!BeginsWithSecret(request.path, prefix)) {
      return ReplyWith(reply,
                       TextPage(404,
                                "Open the whole address that `rasputin console` has printed. It "
                                "changes with each start."));
    }
    request.path.erase(0, prefix.size());
    if (!request.path.empty()) return inner(request, reply);
    // The page names its files relative to its own address, so that must end with a slash.
    HttpResponse moved = TextPage(302, "Add a slash to the address.");
    moved.headers.emplace_back("Location", prefix + "/");
    ReplyWith(reply, std::move(moved));
  };
}

}  // namespace rasputin::client
