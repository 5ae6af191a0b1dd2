// See hex.h.

#include "api/text/hex.h"

#include <algorithm>

#include "absl/base/config.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"

namespace rasputin::api {

std::optional<std::string> BytesOfHex(absl::string_view digits) {
  if (digits.size() % 2 != 0 || !std::all_of(digits.begin(), digits.end(), absl::ascii_isxdigit)) {
    return std::nullopt;
  }
#if ABSL_LTS_RELEASE_VERSION < 20240722
  return absl::HexStringToBytes(digits);
#else
  std::string bytes;
  if (!absl::HexStringToBytes(digits, &bytes)) return std::nullopt;
  return bytes;
#endif
}

}  // namespace rasputin::api
