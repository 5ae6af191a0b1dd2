// See row_input.h.

#include "client/cli/commands/keys/row_input.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace rasputin::client {
namespace {

constexpr size_t kLeadingBlanksMax = 64 << 10;

// Returns the text from its first character that is no blank.
absl::string_view BeginningOf(TextInput* text) {
  for (size_t wanted = 16;; wanted *= 2) {
    const absl::string_view ahead = text->Ahead(wanted);
    const size_t first = std::min(ahead.find_first_not_of(" \t\r\n"), ahead.size());
    if (first < ahead.size() || ahead.size() < wanted || wanted > kLeadingBlanksMax)
      return ahead.substr(first);
  }
}

// Comments do not count, so that the error is about them and not about a header.
bool LooksLikeJson(TextInput* text) {
  const absl::string_view beginning = BeginningOf(text);
  const auto is_comment = [](absl::string_view line) { return line[0] == '#' || line[0] == '/'; };
  const auto is_json = [](absl::string_view line) { return line[0] == '{' || line[0] == '['; };
  if (beginning.empty() || !is_comment(beginning)) return beginning.empty() || is_json(beginning);
  const absl::string_view ahead = text->Ahead(kLeadingBlanksMax);
  for (absl::string_view line :
       absl::StrSplit(ahead, absl::ByAnyChar("\r\n"), absl::SkipWhitespace())) {
    line = absl::StripLeadingAsciiWhitespace(line);
    // A header may begin with such a sign too, and a key with a bracket.
    if (is_comment(line)) continue;
    return line == "[" || line == "{" || absl::StartsWith(line, "{\"") ||
           absl::StartsWith(line, "[{");
  }
  return false;
}

}  // namespace

absl::StatusOr<std::unique_ptr<RowInput>> RowInput::Open(const RowInputOptions& options,
                                                         TextInput* text) {
  // Their first lines would pass for a title or for the names of columns.
  const absl::string_view beginning = BeginningOf(text);
  if (absl::StartsWith(beginning, "```")) {
    return absl::InvalidArgumentError(
        "the file is in a fence of Markdown: remove the lines with backticks");
  }
  if (absl::StartsWith(beginning, "<?xml"))
    return absl::InvalidArgumentError("the file is XML: convert it to CSV or JSON");
  const bool is_json = options.format.empty() ? LooksLikeJson(text) : options.format == "jsonl";
  if (!is_json) return OpenCsvRows(options, text);
  if (!beginning.empty() && (options.separator.has_value() || options.trim || options.one_header)) {
    return absl::InvalidArgumentError(
        "--separator, --trim and --one-header are for CSV, and the input is JSON: leave them out, "
        "or add --format csv");
  }
  return OpenJsonRows(options, text);
}

absl::Status NotUtf8Error() {
  return absl::InvalidArgumentError(
      "it has bytes that are no text in the file's encoding: say with --encoding in which one it "
      "was saved, for example windows-1252 or UTF-16LE. If the file is a workbook, compressed or "
      "otherwise binary, save the sheet as CSV, or unpack the file");
}

absl::Status EndlessError() {
  return absl::InvalidArgumentError("it seems to have no end, so nothing after it was read");
}

absl::Status TooLongError() {
  return absl::InvalidArgumentError(
      absl::StrCat("it has more than ", kRowBytesMax,
                   " bytes, which is too long for a row: check whether a closing quote or the line "
                   "ends are missing"));
}

absl::Status BrokeOffError() {
  return absl::InvalidArgumentError(
      "the export that wrote this file broke off here: the file is incomplete");
}

}  // namespace rasputin::client
