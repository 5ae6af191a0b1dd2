// See sheet_cells.h.

#include "client/cli/commands/keys/sheet_cells.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

// Excel shows longer numbers with an exponent, and saves them so.
constexpr size_t kKeptDigitsMax = 11;
// A number or date is shorter than this.
constexpr size_t kConvertedBytesMax = 1024;

// The last four are the wide forms of East Asia.
constexpr const char* kFormulaSigns[] = {"=",      "+",      "-",      "@",
                                         "\uFF1D", "\uFF0B", "\uFF0D", "\uFF20"};
// Both lists have English, German, French and Spanish. Any beginning of a date's word counts.
constexpr char kWordsOfDates[] =
    "e am pm t z january february march april may june july august september october november "
    "december monday tuesday wednesday thursday friday saturday sunday januar februar mrz mai juni "
    "juli oktober dezember janvier avril mars juin juillet octobre novembre enero febrero marzo "
    "abril mayo junio julio agosto septiembre octubre noviembre diciembre";
constexpr const char* kTruthValues[] = {"true", "false", "wahr",      "falsch",
                                        "vrai", "faux",  "verdadero", "falso"};

// Spreadsheets drop or change other control characters.
bool IsCellText(const std::string& bytes) {
  return IsUtf8(bytes) && std::all_of(bytes.begin(), bytes.end(), [](char c) {
           const auto byte = static_cast<unsigned char>(c);
           return (byte >= 0x20 && byte != 0x7F) || byte == '\t' || byte == '\n';
         });
}

bool ConsumeDigits(absl::string_view* text) {
  const size_t digits = std::min(text->find_first_not_of("0123456789"), text->size());
  text->remove_prefix(digits);
  return digits > 0;
}

bool IsSignedNumber(absl::string_view text) {
  const auto consume_sign = [&text] {
    return absl::ConsumePrefix(&text, "-") || absl::ConsumePrefix(&text, "+");
  };
  if (!consume_sign() || !ConsumeDigits(&text)) return false;
  if (absl::ConsumePrefix(&text, ".") && !ConsumeDigits(&text)) return false;
  if (absl::ConsumePrefix(&text, "e") || absl::ConsumePrefix(&text, "E")) {
    consume_sign();
    if (!ConsumeDigits(&text)) return false;
  }
  return text.empty();
}

// Some spreadsheets trim a cell before they look at it.
bool IsFormula(absl::string_view text) {
  const absl::string_view trimmed = absl::StripLeadingAsciiWhitespace(text);
  return !IsSignedNumber(text) &&
         std::any_of(std::begin(kFormulaSigns), std::end(kFormulaSigns),
                     [trimmed](const char* sign) { return absl::StartsWith(trimmed, sign); });
}

bool IsKeptNumber(absl::string_view text) {
  if (text == "0") return true;
  absl::ConsumePrefix(&text, "-");
  return text.size() <= kKeptDigitsMax && !absl::StartsWith(text, "0") && ConsumeDigits(&text) &&
         text.empty();
}

bool IsWordOfDate(absl::string_view word) {
  for (const absl::string_view known : absl::StrSplit(kWordsOfDates, ' ')) {
    if (word == known || (word.size() >= 3 && absl::StartsWith(known, word))) return true;
  }
  return word == "a" || word == "p";
}

// Which texts are converted depends on the program and its language, so this errs on the safe side.
bool MayBeConverted(absl::string_view text) {
  // Google Sheets drops an apostrophe, and # begins the name of an error.
  if (absl::StartsWith(text, "'") || absl::StartsWith(text, "#")) return true;
  if (text.size() > kConvertedBytesMax || IsKeptNumber(text)) return false;
  std::string words = absl::AsciiStrToLower(absl::StripAsciiWhitespace(text));
  if (std::count(std::begin(kTruthValues), std::end(kTruthValues), words) != 0) return true;
  if (words.find_first_of("0123456789") == std::string::npos) return false;
  if (words.find_first_of("{[\"_") != std::string::npos) return false;
  std::replace_if(
      words.begin(), words.end(), [](char c) { return c < 'a' || c > 'z'; }, ' ');
  for (const absl::string_view word : absl::StrSplit(words, ' ', absl::SkipEmpty())) {
    if (!IsWordOfDate(word)) return false;
  }
  return true;
}

// A spreadsheet that expects another separator cuts a cell at that one, and at each line end. This
// guards the parts that would then compute something, and leaves lists and dashes alone.
std::string GuardParts(absl::string_view text) {
  std::string guarded;
  for (size_t begin = 0; begin < text.size();) {
    const size_t end = std::min(text.find_first_of(",;\t\n", begin), text.size() - 1) + 1;
    const absl::string_view part = text.substr(begin, end - begin);
    const bool computes = IsFormula(part) && part.find_first_of("=(|!") != absl::string_view::npos;
    absl::StrAppend(&guarded, begin > 0 && computes ? "'" : "", part);
    begin = end;
  }
  return guarded;
}

bool NeedsGuard(absl::string_view text, CellGuard guard) {
  return IsFormula(text) || (guard == CellGuard::kConversions && MayBeConverted(text));
}

}  // namespace

SheetCells ToSheetCells(const std::string& bytes, CellGuard guard) {
  const bool is_text = IsCellText(bytes);
  const std::string text = is_text && guard == CellGuard::kConversions ? GuardParts(bytes) : bytes;
  if (is_text && text.size() == bytes.size() && !NeedsGuard(bytes, guard)) return {bytes, ""};
  SheetCells cells{is_text ? "'" + text : "", absl::Base64Escape(bytes)};
  // Base64 may begin with a plus. Decoders pass over a blank, so scripts need not know of this.
  if (guard == CellGuard::kFormulas && cells.base64[0] == '+') cells.base64.insert(0, " ");
  if (guard == CellGuard::kConversions && NeedsGuard(cells.base64, guard))
    cells.base64.insert(0, "'");
  return cells;
}

std::optional<std::string> FromSheetCells(const SheetCells& cells) {
  if (cells.base64.empty()) return cells.text;
  std::string bytes;
  const bool decoded = absl::Base64Unescape(absl::StripPrefix(cells.base64, "'"), &bytes);
  if (cells.text.empty()) return decoded ? std::optional(bytes) : std::nullopt;
  // A spreadsheet may have taken the apostrophe off already.
  const absl::string_view bare = absl::StripPrefix(cells.text, "'");
  const std::string guarded = GuardParts(bytes);
  if (decoded && (cells.text == guarded || bare == guarded)) return bytes;
  return std::string(bare);
}

}  // namespace rasputin::client
