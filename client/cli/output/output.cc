// See output.h.

#include "client/cli/output/output.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/text/hex.h"

namespace rasputin::client {
namespace {

std::string PlainCellOf(const Json& value) {
  if (value.is_boolean()) return value.get<bool>() ? "yes" : "no";
  if (value.is_string()) return OrDash(value.get<std::string>());
  if (value.is_number()) return value.dump();
  std::string list;
  for (const Json& one : value) absl::StrAppend(&list, list.empty() ? "" : ",", PlainCellOf(one));
  return OrDash(list);
}

}  // namespace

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

Columns& Columns::Add(const std::string& heading, const std::string& name, Json value,
                      const std::optional<std::string>& text) {
  if (!heading.empty()) Cell(heading, text.has_value() ? *text : PlainCellOf(value));
  if (!name.empty()) json_[name] = std::move(value);
  return *this;
}

Columns& Columns::Cell(const std::string& heading, std::string text, std::string beside) {
  cells_.push_back({heading, std::move(text), std::move(beside)});
  return *this;
}

Columns& Columns::Nest(const std::string& name, const Columns& part) {
  cells_.insert(cells_.end(), part.cells_.begin(), part.cells_.end());
  return part.json_.is_null() ? *this : Field(name, part.json_);
}

Columns& Columns::Keep(const std::vector<std::string>& headings) {
  const auto all = std::exchange(cells_, {});
  for (const std::string& heading : headings) {
    for (const auto& cell : all) {
      if (cell[0] == heading) cells_.push_back(cell);
    }
  }
  return *this;
}

std::vector<std::string> Columns::Headings() const {
  std::vector<std::string> headings;
  for (const auto& cell : cells_) headings.push_back(cell[0]);
  return headings;
}

std::vector<std::string> Columns::Cells() const {
  std::vector<std::string> texts;
  for (const auto& cell : cells_) texts.push_back(cell[1]);
  return texts;
}

Printout Columns::Description() const {
  auto lines = cells_;
  for (auto& line : lines) absl::AsciiStrToLower(&line[0]);
  return {json_, AlignedTable(lines)};
}

Printout TableOf(std::vector<Columns> rows, const Columns& blank) {
  Json list = Json::array();
  std::vector<std::vector<std::string>> lines = {blank.Headings()};
  for (Columns& row : rows) {
    list.push_back(std::move(row.json()));
    if (lines[0].empty()) lines[0] = row.Headings();
    if (auto cells = row.Cells(); !cells.empty()) lines.push_back(std::move(cells));
  }
  return {std::move(list), lines[0].empty() ? "" : AlignedTable(lines)};
}

}  // namespace rasputin::client
