// See terminal_text.h.

#include "client/cli/output/terminal_text.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/utf8.h"

namespace rasputin::client {
namespace {

// From U+061C on, these are Unicode's property Bidi_Control and the two separators.
bool SteersTerminal(char32_t c) {
  if (c < ' ') return c != '\n' && c != '\t';
  return (c >= 0x7f && c <= 0x9f) || c == 0x61c || c == 0x200e || c == 0x200f ||
         (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

// Returns how many bytes at the end begin a character and do not complete it.
size_t UnfinishedCharacterBytes(absl::string_view bytes) {
  for (size_t count = 1; count <= std::min<size_t>(3, bytes.size()); ++count) {
    const auto byte = static_cast<uint8_t>(bytes[bytes.size() - count]);
    if (byte < 0x80) return 0;
    if (byte < 0xc0) continue;
    const size_t length = 2 + size_t{byte >= 0xe0} + size_t{byte >= 0xf0};
    return count < length ? count : 0;
  }
  return 0;
}

}  // namespace

std::string EscapeForTerminal(absl::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    char32_t character = 0;
    const size_t length = api::FirstCharacter(bytes, &character);
    if (length != 0 && !SteersTerminal(character)) {
      text.append(bytes.data(), length);
    } else if (length == 0 || character < ' ') {
      absl::StrAppend(&text, "\\x", absl::Hex(static_cast<uint8_t>(bytes[0]), absl::kZeroPad2));
    } else {
      absl::StrAppend(&text, "\\u", absl::Hex(static_cast<uint32_t>(character), absl::kZeroPad4));
    }
    bytes.remove_prefix(std::max<size_t>(length, 1));
  }
  return text;
}

std::string TerminalText::Add(absl::string_view bytes) {
  std::string text = absl::StrCat(unfinished_, bytes);
  const size_t whole = text.size() - UnfinishedCharacterBytes(text);
  unfinished_ = text.substr(whole);
  text.resize(whole);
  return EscapeForTerminal(text);
}

std::string TerminalText::Finish() { return EscapeForTerminal(std::exchange(unfinished_, {})); }

}  // namespace rasputin::client
