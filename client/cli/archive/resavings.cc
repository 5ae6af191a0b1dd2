// See resavings.h.

#include "client/cli/archive/resavings.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/text/utf8.h"

namespace rasputin::client::backup {
namespace {

// Windows-1252 has these characters at the bytes from 0x80 on, and is like Latin-1 otherwise.
constexpr std::u32string_view kWindowsCharacters =
    U"€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ";

std::u32string DecodeKeyText(absl::string_view file) {
  std::u32string text;
  const bool is_little = absl::ConsumePrefix(&file, "\xff\xfe");
  const bool is_wide = is_little || absl::ConsumePrefix(&file, "\xfe\xff");
  const bool is_utf8 = !is_wide && api::IsUtf8(file);
  if (is_utf8) absl::ConsumePrefix(&file, "\xef\xbb\xbf");
  while (file.size() >= (is_wide ? 2 : 1)) {
    char32_t one = static_cast<uint8_t>(file[is_little ? 1 : 0]);
    if (is_wide) {
      one = one << 8 | static_cast<uint8_t>(file[is_little ? 0 : 1]);
    } else if (one >> 5 == 4) {
      one = kWindowsCharacters[one - 0x80];
    }
    file.remove_prefix(is_utf8 ? api::FirstCharacter(file, &one) : is_wide ? 2 : 1);
    if (one >> 10 == 0x37 && !text.empty()) {
      text.back() = 0x10000 + ((text.back() & 0x3ff) << 10 | (one & 0x3ff));
    } else {
      text += one;
    }
  }
  return text;
}

void AddEncodings(const std::u32string& text, std::vector<std::string>* files) {
  std::string utf8, narrow, little = "\xff\xfe", big = "\xfe\xff";
  const auto add_unit = [&](char32_t unit) {
    little += {static_cast<char>(unit), static_cast<char>(unit >> 8)};
    big += {static_cast<char>(unit >> 8), static_cast<char>(unit)};
  };
  for (const char32_t one : text) {
    int more = one < 0x80 ? 0 : one < 0x800 ? 1 : one < 0x10000 ? 2 : 3;
    utf8 += static_cast<char>(more == 0 ? one : 0xff80 >> more | one >> 6 * more);
    while (more-- > 0) utf8 += static_cast<char>(0x80 | (one >> 6 * more & 0x3f));
    narrow += static_cast<char>(one < 0x100 ? one : 0x80 + kWindowsCharacters.find(one));
    if (one >= 0x10000) add_unit(0xd800 + ((one - 0x10000) >> 10));
    add_unit(one < 0x10000 ? one : 0xdc00 + (one & 0x3ff));
  }
  files->insert(files->end(), {utf8, "\xef\xbb\xbf" + utf8, narrow, little, big});
}

}  // namespace

std::vector<std::string> ListResavings(absl::string_view file) {
  // A file of random bytes may only have got the end of a line.
  const absl::string_view line = absl::StripSuffix(file, "\n");
  std::vector<std::string> files = {std::string(line), std::string(absl::StripSuffix(line, "\r"))};
  std::u32string text = DecodeKeyText(file);
  text.resize(text.find_last_not_of(U"\r\n \t\x1a\u00a0") + 1);
  for (const std::u32string end : {U"\n", U"\r\n", U"\r"}) {
    std::u32string lines;
    for (size_t i = 0; i < text.size(); ++i) {
      if (text[i] == '\r' && text[i + 1] == '\n') continue;
      lines += text[i] == '\r' || text[i] == '\n' ? end : std::u32string(1, text[i]);
    }
    for (int ends = 0; ends < 3; ++ends, lines += end) AddEncodings(lines, &files);
  }
  return files;
}

}  // namespace rasputin::client::backup
