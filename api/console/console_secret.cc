// Implements console_secret.h.

#include "api/console/console_secret.h"

#include <openssl/crypto.h>
#include <sys/random.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {
namespace {

constexpr size_t kConsoleSecretDigitsMin = 32;
constexpr size_t kConsoleSecretDigitsMax = 128;

}  // namespace

absl::StatusOr<std::string> NewConsoleSecret() {
  std::string bytes(kConsoleSecretDigitsMin / 2, '\0');
  if (getentropy(bytes.data(), bytes.size()) != 0) {
    return absl::UnavailableError(absl::StrCat(
        "the system gives no random bytes: ", strerror(errno), "; allow the call getrandom"));
  }
  return absl::BytesToHexString(bytes);
}

absl::StatusOr<std::string> ParseConsoleSecret(absl::string_view text) {
  text = absl::StripAsciiWhitespace(text);
  if (text.size() >= kConsoleSecretDigitsMin && text.size() <= kConsoleSecretDigitsMax &&
      std::all_of(text.begin(), text.end(), absl::ascii_isxdigit)) {
    return std::string(text);
  }
  return absl::InvalidArgumentError(
      "the file must hold 32 to 128 hexadecimal digits; make them with `openssl rand -hex 16`");
}

bool MatchesConsoleSecret(absl::string_view given, absl::string_view secret) {
  return !secret.empty() && given.size() == secret.size() &&
         CRYPTO_memcmp(given.data(), secret.data(), secret.size()) == 0;
}

std::string ConsoleUrl(absl::string_view address, absl::string_view secret) {
  return absl::StrCat("http://", address, secret.empty() ? "/" : "/#secret=", secret);
}

}  // namespace rasputin::api
