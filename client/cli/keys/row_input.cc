// See row_input.h.

#include "client/cli/keys/row_input.h"

#include "absl/strings/str_cat.h"

namespace rasputin::client {

absl::StatusOr<std::unique_ptr<RowInput>> RowInput::Open(const RowInputOptions& options,
                                                         TextInput* text) {
  const int first = text->Peek();
  const bool looks_like_json =
      first == '{' || first == '[' || first == ' ' || first == TextInput::kEnd;
  const bool is_json = options.format.empty() ? looks_like_json : options.format == "jsonl";
  if (is_json) return OpenJsonRows(options, text);
  return OpenCsvRows(options, text);
}

absl::Status NotUtf8Error() {
  return absl::InvalidArgumentError(
      "it has bytes that are no text in the file's encoding: say with --encoding in which one it "
      "was "
      "saved, for example windows-1252");
}

absl::Status TooLongError() {
  return absl::InvalidArgumentError(absl::StrCat(
      "it has more than ", kRowBytesMax, " bytes, which no row has (is a quote never closed?)"));
}

absl::Status BrokeOffError() {
  return absl::InvalidArgumentError(
      "the export that wrote this file broke off here: the file is not the whole");
}

}  // namespace rasputin::client
