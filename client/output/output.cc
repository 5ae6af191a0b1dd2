// See output.h.

#include "client/output/output.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/text/hex.h"

namespace rasputin::client {

void SetBytes(Json* object, const std::string& name, const std::string& bytes) {
  if (IsUtf8(bytes)) {
    (*object)[name] = bytes;
  } else {
    (*object)[absl::StrCat(name, "_base64")] = absl::Base64Escape(bytes);
  }
}

std::string Show(const std::string& bytes, bool hex) {
  if (hex) return absl::BytesToHexString(bytes);
  return IsUtf8(bytes) ? absl::Utf8SafeCHexEscape(bytes) : absl::CHexEscape(bytes);
}

std::string ShowShort(const std::string& bytes, bool hex, size_t bytes_max) {
  if (bytes.size() <= bytes_max) return Show(bytes, hex);
  size_t cut = bytes_max;
  // The cut must not fall inside a character.
  while (cut > 0 && (static_cast<uint8_t>(bytes[cut]) & 0xC0) == 0x80) --cut;
  return absl::StrCat(Show(bytes.substr(0, cut == 0 ? bytes_max : cut), hex), "... (", bytes.size(),
                      " bytes)");
}

absl::StatusOr<std::string> BytesOf(const std::string& text, bool hex, const std::string& what) {
  if (!hex) return text;
  if (auto bytes = api::BytesOfHex(text)) return *std::move(bytes);
  return absl::InvalidArgumentError(
      absl::StrCat(what, " must be hexadecimal digits, two for each byte, because of --hex"));
}

std::string Counted(uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

std::string AlignedTable(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      absl::StrAppend(&line, row[i], std::string(widths[i] - row[i].size() + 2, ' '));
    }
    absl::StripTrailingAsciiWhitespace(&line);
    absl::StrAppend(&text, line, "\n");
  }
  return text;
}

}  // namespace rasputin::client
