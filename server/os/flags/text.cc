// See text.h.

#include "server/os/flags/text.h"

#include <cstdint>

#include "absl/strings/str_format.h"

namespace rasputin::server {
namespace {

constexpr char32_t kDelete = 0x7f;

bool IsControl(char32_t c) { return c < ' ' || (c >= kDelete && c < 0xa0); }

template <typename Escapes>
std::string Escape(absl::string_view bytes, const Escapes& escapes) {
  std::string text;
  while (!bytes.empty()) {
    char32_t character = 0;
    const size_t length = FirstCharacter(bytes, &character);
    if (length == 0) {
      absl::StrAppendFormat(&text, "\\x%02x", static_cast<uint8_t>(bytes[0]));
    } else if (escapes(character)) {
      const bool ascii = character < 0x80;
      absl::StrAppendFormat(&text, "\\%c%0*x", ascii ? 'x' : 'u', ascii ? 2 : 4,
                            static_cast<uint32_t>(character));
    } else {
      text.append(bytes.data(), length);
    }
    bytes.remove_prefix(length == 0 ? 1 : length);
  }
  return text;
}

}  // namespace

std::string ToUtf8(absl::string_view bytes) {
  return Escape(bytes, [](char32_t) { return false; });
}

std::string Visible(absl::string_view bytes) {
  return Escape(bytes, [](char32_t c) { return IsControl(c) || (c != ' ' && IsBlank(c)); });
}

bool IsBlank(char32_t c) {
  if (c < 0x80) return c == ' ' || (c >= '\t' && c <= '\r');
  return c == 0x85 || c == 0xa0 || (c >= 0x2000 && c <= 0x200d) || c == 0x2028 || c == 0x2029 ||
         c == 0x202f || c == 0x205f || c == 0x2060 || c == 0x3000 || c == 0xfeff;
}

absl::string_view TrimBlanks(absl::string_view text) {
  char32_t character = 0;
  for (size_t length = FirstCharacter(text, &character); length > 0 && IsBlank(character);
       length = FirstCharacter(text, &character)) {
    text.remove_prefix(length);
  }
  while (!text.empty()) {
    size_t last = text.size() - 1;
    while (last > 0 && (static_cast<uint8_t>(text[last]) & 0xc0) == 0x80) --last;
    const absl::string_view end = text.substr(last);
    if (FirstCharacter(end, &character) != end.size() || !IsBlank(character)) break;
    text.remove_suffix(end.size());
  }
  return text;
}

bool HasBlankOrControl(absl::string_view text) {
  char32_t character = 0;
  while (!text.empty()) {
    const size_t length = FirstCharacter(text, &character);
    if (length > 0 && (IsBlank(character) || IsControl(character))) return true;
    text.remove_prefix(length == 0 ? 1 : length);
  }
  return false;
}

}  // namespace rasputin::server
