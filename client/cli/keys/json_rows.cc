// JSON Lines; part of row_input.h.
//
// Read as well is the array that `kv scan --output json` writes, which has one row a line. Fields
// that are not asked for may hold anything.

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/keys/row_input.h"
#include "client/cli/keys/row_output.h"
#include "client/output/output.h"

namespace rasputin::client {
namespace {

class JsonRows : public RowInput {
 public:
  JsonRows(const RowInputOptions& options, TextInput* text) : options_(options), text_(text) {}

  absl::StatusOr<bool> Next(InputRow* row) override {
    std::string line;
    while (ReadLine(&line)) {
      if (too_long_) return TooLongError();
      const absl::string_view trimmed = absl::StripAsciiWhitespace(line);
      if (trimmed.empty()) continue;
      if (trimmed == "[" && array_ == Array::kNone && !had_row_) {
        array_ = Array::kOpen;
        continue;
      }
      if (trimmed == "]" && array_ == Array::kOpen) {
        array_ = Array::kClosed;
        continue;
      }
      if (trimmed == "[]" && !had_row_) continue;
      had_row_ = true;
      const absl::Status status = Parse(trimmed, row);
      if (!status.ok()) return status;
      return true;
    }
    if (array_ != Array::kOpen) return false;
    array_ = Array::kClosed;
    return absl::InvalidArgumentError("the array has no end: the file is not the whole");
  }

 private:
  enum class Array : uint8_t { kNone = 1, kOpen = 2, kClosed = 3 };

  // False: the end.
  bool ReadLine(std::string* line) {
    line->clear();
    too_long_ = false;
    if (text_->Peek() == TextInput::kEnd) return false;
    ++line_;
    for (int c = text_->Get(); c != '\n' && c != TextInput::kEnd; c = text_->Get()) {
      if (line->size() < kRowBytesMax) {
        *line += static_cast<char>(c);
      } else {
        too_long_ = true;
      }
    }
    return true;
  }

  absl::Status Parse(absl::string_view line, InputRow* row) const {
    if (absl::StartsWith(line, kIncomplete)) return BrokeOffError();
    if (array_ == Array::kOpen && absl::EndsWith(line, ",")) line.remove_suffix(1);
    if (!IsUtf8(std::string(line))) return NotUtf8Error();
    // Nested values are checked but not kept. Copying deeply nested ones would overflow the stack.
    const auto keep = [](int depth, Json::parse_event_t, Json&) { return depth <= 1; };
    const Json json = Json::parse(line.begin(), line.end(), keep, /*allow_exceptions=*/false);
    if (!json.is_object()) {
      return absl::InvalidArgumentError(
          "it is not a JSON object that begins and ends in this line; `jq -c` writes such lines, "
          "and a file that broke off ends like this");
    }
    const absl::Status key = Take(json, options_.key_column, "key", &row->key);
    if (!key.ok()) return key;
    if (!options_.whole_row) return Take(json, options_.value_column, "value", &row->value);
    row->value = std::string(line);
    return absl::OkStatus();
  }

  // A field of the object, or its neighbour in base64 if the field has its name by default.
  static absl::Status Take(const Json& json, const std::string& name, const std::string& by_default,
                           std::string* bytes) {
    const auto field = json.find(name);
    if (field == json.end() && name == by_default) {
      const auto encoded = json.find(absl::StrCat(name, "_base64"));
      if (encoded != json.end()) {
        if (encoded->is_string() && absl::Base64Unescape(encoded->get<std::string>(), bytes)) {
          return absl::OkStatus();
        }
        return absl::InvalidArgumentError(absl::StrCat("'", name, "_base64' is not base64"));
      }
    }
    if (field == json.end()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "it has no field '", name, "'; --key-column and --value-column name others"));
    }
    if (field->is_string()) {
      *bytes = field->get<std::string>();
    } else if (field->is_number_integer()) {
      *bytes = field->dump();
    } else {
      return absl::InvalidArgumentError(
          absl::StrCat("its field '", name, "' is not a text; --value=json stores the whole row"));
    }
    return absl::OkStatus();
  }

  const RowInputOptions options_;
  TextInput* const text_;
  Array array_ = Array::kNone;
  bool had_row_ = false;
  bool too_long_ = false;
};

}  // namespace

std::unique_ptr<RowInput> OpenJsonRows(const RowInputOptions& options, TextInput* text) {
  return std::make_unique<JsonRows>(options, text);
}

}  // namespace rasputin::client
