// CSV with a header (RFC 4180); part of row_input.h.
//
// Fields may stand in quotes, hold quotes written twice, separators and line ends. Lines end with
// LF, CRLF or CR. A first line `sep=;`, which spreadsheets write, names the separator.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/keys/row_input.h"
#include "client/cli/keys/row_output.h"
#include "client/output/output.h"

namespace rasputin::client {
namespace {

using Fields = std::vector<std::string>;

bool IsEmpty(const Fields& fields) {
  return std::all_of(fields.begin(), fields.end(), [](const auto& one) { return one.empty(); });
}

class CsvRows : public RowInput {
 public:
  CsvRows(const RowInputOptions& options, TextInput* text)
      : options_(options), separator_(options.separator), text_(text) {}

  absl::Status ReadHeader() {
    absl::Status status = ReadFields(&header_);
    if (status.ok() && absl::StartsWith(header_[0], "sep=")) {
      separator_ = header_[0].size() == 5 ? header_[0][4] : separator_;
      status = ReadFields(&header_);
    }
    while (status.ok() && IsEmpty(header_) && text_->Peek() != TextInput::kEnd) {
      status = ReadFields(&header_);
    }
    if (status.ok() && absl::StartsWith(header_[0], kIncomplete)) status = BrokeOffError();
    if (status.ok() && !std::all_of(header_.begin(), header_.end(), IsUtf8)) {
      status = NotUtf8Error();
    }
    if (!status.ok()) return WithLine(status);
    for (std::string& name : header_) absl::StripAsciiWhitespace(&name);
    absl::StatusOr<Column> key = Find(options_.key_column, "key");
    if (!key.ok()) return key.status();
    key_ = *key;
    if (options_.whole_row) return CheckNames();
    absl::StatusOr<Column> value = Find(options_.value_column, "value");
    if (!value.ok()) return value.status();
    value_ = *value;
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Next(InputRow* row) override {
    Fields fields;
    do {
      if (text_->Peek() == TextInput::kEnd) return false;
      const absl::Status status = ReadFields(&fields);
      if (!status.ok()) return status;
    } while (IsEmpty(fields));
    if (absl::StartsWith(fields[0], kIncomplete)) return BrokeOffError();
    // Spreadsheets leave empty cells at the end of some rows.
    while (fields.size() > header_.size() && fields.back().empty()) fields.pop_back();
    if (fields.size() != header_.size()) {
      return absl::InvalidArgumentError(
          absl::StrCat("it has ", fields.size(), " columns, and the header has ", header_.size()));
    }
    if (!std::all_of(fields.begin(), fields.end(), IsUtf8)) return NotUtf8Error();
    const absl::Status key = Take(fields, key_, &row->key);
    if (!key.ok()) return key;
    if (!options_.whole_row) {
      const absl::Status value = Take(fields, value_, &row->value);
      if (!value.ok()) return value;
      return true;
    }
    Json json;
    for (size_t i = 0; i < fields.size(); ++i) json[header_[i]] = fields[i];
    row->value = json.dump();
    return true;
  }

 private:
  // Where a text stands, and where it stands in base64 if it could not be written.
  struct Column {
    std::optional<size_t> text;
    std::optional<size_t> base64;
  };

  absl::Status WithLine(const absl::Status& status) const {
    return absl::InvalidArgumentError(absl::StrCat("line ", line_, ": ", status.message()));
  }

  // Reads up to the end of the record, also if there is an error.
  absl::Status ReadFields(Fields* fields) {
    line_ = next_line_;
    fields->clear();
    bytes_ = 0;
    absl::Status status;
    int c = text_->Get();
    while (true) {
      std::string field;
      if (c == '"') c = ReadQuoted(&field, &status);
      for (; c != separator_ && c != '\n' && c != '\r' && c != TextInput::kEnd; c = text_->Get()) {
        Append(c, &field);
      }
      fields->push_back(std::move(field));
      if (c != separator_) break;
      c = text_->Get();
    }
    if (c == '\r' && text_->Peek() == '\n') text_->Get();
    ++next_line_;
    return bytes_ > kRowBytesMax ? TooLongError() : status;
  }

  // What stands between two quotes; returns the character behind them.
  int ReadQuoted(std::string* field, absl::Status* status) {
    while (true) {
      int c = text_->Get();
      if (c == '"') {
        c = text_->Get();
        if (c != '"') return SkipBlanks(c, status);
      }
      if (c == TextInput::kEnd) {
        *status = absl::StartsWith(*field, kIncomplete)
                      ? BrokeOffError()
                      : absl::InvalidArgumentError("a quote that it opens is never closed");
        return c;
      }
      if (c == '\n' || (c == '\r' && text_->Peek() != '\n')) ++next_line_;
      Append(c, field);
    }
  }

  int SkipBlanks(int c, absl::Status* status) {
    while (c == ' ') c = text_->Get();
    if (c != separator_ && c != '\n' && c != '\r' && c != TextInput::kEnd) {
      *status = absl::InvalidArgumentError(
          "text stands behind a closing quote: a quote inside of a text is written twice");
    }
    return c;
  }

  void Append(int c, std::string* field) {
    if (++bytes_ <= kRowBytesMax) *field += static_cast<char>(c);
  }

  std::optional<size_t> Place(const std::string& name) const {
    const auto found = std::find(header_.begin(), header_.end(), name);
    if (found == header_.end()) return std::nullopt;
    return static_cast<size_t>(found - header_.begin());
  }

  absl::StatusOr<Column> Find(const std::string& name, const std::string& by_default) const {
    Column column;
    column.text = Place(name);
    if (name == by_default) column.base64 = Place(absl::StrCat(name, "_base64"));
    if (column.text.has_value() || column.base64.has_value()) {
      if (std::count(header_.begin(), header_.end(), name) < 2) return column;
      return absl::InvalidArgumentError(absl::StrCat("two columns are named '", name, "'"));
    }
    // What the header holds may be data: it is not shown.
    return absl::InvalidArgumentError(absl::StrCat(
        "line ", line_, " must name the columns, and none of its ", header_.size(), " is named '",
        name, "'; --", by_default, "-column names another one",
        header_.size() == 1 ? ", and --separator what stands between them, for example ';' or tab"
                            : ""));
  }

  // A JSON object has each name once.
  absl::Status CheckNames() const {
    Fields names = header_;
    std::sort(names.begin(), names.end());
    if (std::adjacent_find(names.begin(), names.end()) == names.end()) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "--value=json needs a header that names every column, and no two alike");
  }

  static absl::Status Take(const Fields& fields, const Column& column, std::string* bytes) {
    if (column.text.has_value() && !fields[*column.text].empty()) {
      *bytes = fields[*column.text];
      return absl::OkStatus();
    }
    bytes->clear();
    if (!column.base64.has_value() || absl::Base64Unescape(fields[*column.base64], bytes)) {
      return absl::OkStatus();
    }
    return absl::InvalidArgumentError("what should be base64 is not");
  }

  const RowInputOptions options_;
  int separator_;
  TextInput* const text_;
  Fields header_;
  Column key_;
  Column value_;
  uint64_t next_line_ = 1;
  size_t bytes_ = 0;  // Of the record.
};

}  // namespace

absl::StatusOr<std::unique_ptr<RowInput>> OpenCsvRows(const RowInputOptions& options,
                                                      TextInput* text) {
  auto rows = std::make_unique<CsvRows>(options, text);
  const absl::Status status = rows->ReadHeader();
  if (!status.ok()) return status;
  return std::unique_ptr<RowInput>(std::move(rows));
}

}  // namespace rasputin::client
