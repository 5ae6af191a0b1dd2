// See utf8.h.

#include "api/text/utf8.h"

#include <cstdint>

namespace rasputin::api {
namespace {

// These are the least characters that take 2, 3 and 4 bytes.
constexpr char32_t kLeast[] = {0x80, 0x800, 0x10000};

}  // namespace

size_t FirstCharacter(absl::string_view bytes, char32_t* character) {
  if (bytes.empty()) return 0;
  const auto first = static_cast<uint8_t>(bytes[0]);
  *character = first;
  if (first < 0x80) return 1;
  const size_t more = first >= 0xf0 ? 3 : first >= 0xe0 ? 2 : 1;
  if (first < 0xc0 || first >= 0xf8 || bytes.size() <= more) return 0;
  char32_t value = first & (0x3f >> more);
  for (size_t i = 1; i <= more; ++i) {
    const auto next = static_cast<uint8_t>(bytes[i]);
    if ((next & 0xc0) != 0x80) return 0;
    value = value << 6 | (next & 0x3f);
  }
  const bool surrogate = value >= 0xd800 && value < 0xe000;
  if (value < kLeast[more - 1] || value > 0x10ffff || surrogate) return 0;
  *character = value;
  return more + 1;
}

bool IsUtf8(absl::string_view bytes) {
  char32_t character = 0;
  while (!bytes.empty()) {
    const size_t length = FirstCharacter(bytes, &character);
    if (length == 0) return false;
    bytes.remove_prefix(length);
  }
  return true;
}

}  // namespace rasputin::api
