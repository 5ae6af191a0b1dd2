// The rows of JSON; part of row_input.h.
//
// nlohmann's parser reads one row at a time, so that an array of any length needs little memory,
// and a wrong row does not end the import. Numbers and truth values are stored as they are written.
// Fields that are not asked for may hold anything.

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/keys/row_input.h"
#include "client/cli/keys/row_output.h"
#include "client/output/output.h"

namespace rasputin::client {
namespace {

constexpr size_t kPassedOverBytesMax = 4 * kRowBytesMax;

bool IsLineEnd(int c) { return c == '\n' || c == '\r'; }
bool IsJsonBlank(int c) { return c == ' ' || c == '\t' || IsLineEnd(c); }

// Shows the parser the text ahead, up to the limit of a row, without taking it.
struct RowCursor {
  using iterator_category = std::input_iterator_tag;
  using value_type = char;
  using difference_type = ptrdiff_t;
  using pointer = const char*;
  using reference = char;

  struct Window {
    TextInput* text;
    absl::string_view ahead = {};
    size_t seen_bytes = 0;
    bool exhausted = false;  // The parser has asked for more than there is, or may be.
  };

  char operator*() const { return window->ahead[window->seen_bytes]; }
  RowCursor& operator++() {
    ++window->seen_bytes;
    return *this;
  }
  // The parser only ever compares with the end.
  bool operator==(const RowCursor&) const {
    if (window->seen_bytes == window->ahead.size())
      window->ahead = window->text->Ahead(window->seen_bytes + 1).substr(0, kRowBytesMax);
    return window->exhausted = window->seen_bytes == window->ahead.size();
  }

  Window* window;
};

// The object must be valid. Printing it anew would change how its numbers are written.
std::string WithoutBlanks(absl::string_view object) {
  std::string compact;
  bool in_string = false;
  for (size_t i = 0; i < object.size(); ++i) {
    if (in_string || !IsJsonBlank(object[i])) compact += object[i];
    if (object[i] == '"') in_string = !in_string;
    if (object[i] == '\\') compact += object[++i];
  }
  return compact;
}

// What a row has under one name.
class WantedField {
 public:
  explicit WantedField(std::string name) : name_(std::move(name)) {}

  // `text` is null unless the field is a text, a number or a truth value.
  void Offer(const std::string& name, const std::string* text) {
    const bool is_exact = name == name_;
    if (!is_exact && (exact_ || !absl::EqualsIgnoreCase(name, name_))) return;
    count_ = is_exact == exact_ ? count_ + 1 : 1;
    exact_ = is_exact;
    text_ = text == nullptr ? std::nullopt : std::optional(*text);
  }

  bool found() const { return count_ > 0; }
  absl::Status Take(std::string* bytes) {
    if (count_ > 1)
      return absl::InvalidArgumentError(absl::StrCat("it has the field '", name_, "' twice"));
    if (!text_.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("its field '", name_,
                       "' is not a text, but null, an array or an object; --value=json "
                       "stores the whole row"));
    }
    *bytes = *std::move(text_);
    return absl::OkStatus();
  }

 private:
  const std::string name_;
  int count_ = 0;
  bool exact_ = false;
  std::optional<std::string> text_;
};

// A field of a row, or its neighbour in base64 if the field has its name by default.
class RowField {
 public:
  RowField(const std::string& name, const char* by_default)
      : name_(name), by_default_(by_default), plain_(name), encoded_(name + "_base64") {}

  void Offer(const std::string& name, const std::string* text) {
    plain_.Offer(name, text);
    if (name_ == by_default_) encoded_.Offer(name, text);
  }

  bool found() const { return plain_.found() || encoded_.found(); }
  absl::Status Take(std::string* bytes) {
    if (plain_.found()) return plain_.Take(bytes);
    if (!encoded_.found()) {
      return absl::InvalidArgumentError(absl::StrCat("it has no field '", name_, "'; --",
                                                     by_default_, "-column names another one"));
    }
    std::string text;
    if (encoded_.Take(&text).ok() && absl::Base64Unescape(text, bytes)) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("'", name_, "_base64' is not base64"));
  }

 private:
  const std::string name_;
  const char* const by_default_;
  WantedField plain_;
  WantedField encoded_;
};

// Checks a row, and keeps a few of its fields. It builds no tree, so any depth is fine.
class RowParser final : public nlohmann::json_sax<Json> {
 public:
  explicit RowParser(const RowInputOptions& options)
      : key_(options.key_column, "key"), value_(options.value_column, "value") {}

  absl::Status Take(bool whole_row, InputRow* row) {
    absl::Status status = key_.Take(&row->key);
    if (!key_.found() && !value_.found()) {
      return absl::InvalidArgumentError(absl::StrCat(
          status.message(), has_array_ ? ". If a field holds all rows, take it out with `jq .FIELD`"
                                       : ". If its names are the keys, use `jq to_entries`"));
    }
    row->expires = std::move(expires_);
    row->lease_id = std::move(lease_id_);
    if (!whole_row) status.Update(value_.Take(&row->value));
    return status;
  }

  // `last` is the byte at which the parser gave up. Its own message quotes the row, so it is not
  // shown.
  absl::Status SyntaxError(char last, bool exhausted) const {
    const absl::string_view said = absl::string_view(error_).substr(0, error_.find("last read"));
    if (last == '\0' || absl::StrContains(said, "ill-formed UTF-8")) return NotUtf8Error();
    const bool in_text = absl::StrContains(said, "invalid string");
    const char* cause = "names and texts need straight double quotes, with commas between fields";
    if (exhausted || (in_text ? IsLineEnd(last) : last == '{')) {
      cause =
          "a quote or bracket is not closed; write a line end in a text as \\n, and check whether "
          "the file was cut short";
    } else if (in_text) {
      cause = "a text has a tab, a backslash or half a character that is not escaped right";
    } else if (last == '\\') {
      cause =
          "a backslash stands outside of quotes; if the file is rich text, save it as plain text";
    } else if (last == '/' || last == '#') {
      cause = "JSON has no comments";
    } else if (absl::StrContains("NITF", last) || absl::StrContains(said, "invalid number") ||
               absl::StrContains(said, "number overflow")) {
      cause = "JSON has only true, false, null and plain numbers; anything else needs quotes";
    } else if ((last == '}' || last == ']') && !absl::StrContains(said, "number")) {
      cause = "there is an extra comma, or a value is missing, before a closing bracket";
    }
    return absl::InvalidArgumentError(absl::StrCat("it is not a JSON object: ", cause));
  }

  bool null() override { return Offer(nullptr); }
  bool boolean(bool value) override { return OfferText(value ? "true" : "false"); }
  bool number_integer(number_integer_t value) override {
    // Only numbers with a minus come here.
    return OfferText(value == 0 ? "-0" : absl::StrCat(value));
  }
  bool number_unsigned(number_unsigned_t value) override { return OfferText(absl::StrCat(value)); }
  bool number_float(number_float_t, const string_t& text) override { return Offer(&text); }
  bool string(string_t& text) override { return Offer(&text); }
  bool binary(binary_t&) override { return Offer(nullptr); }
  bool key(string_t& name) override {
    if (depth_ == 1) name_ = name;
    return true;
  }
  bool start_object(size_t) override { return Offer(nullptr) && ++depth_ > 0; }
  bool start_array(size_t elements) override {
    has_array_ |= depth_ == 1;
    return start_object(elements);
  }
  bool end_object() override { return depth_-- > 0; }
  bool end_array() override { return end_object(); }
  bool parse_error(size_t, const std::string&, const Json::exception& error) override {
    error_ = error.what();
    return false;
  }

 private:
  bool OfferText(const std::string& text) { return Offer(&text); }
  bool Offer(const std::string* text) {
    if (depth_ != 1) return true;
    key_.Offer(name_, text);
    value_.Offer(name_, text);
    if (text != nullptr && name_ == "expires") expires_ = *text;
    if (text != nullptr && name_ == "lease_id") lease_id_ = *text;
    return true;
  }

  RowField key_;
  RowField value_;
  std::string expires_;
  std::string lease_id_;
  std::string name_;
  size_t depth_ = 0;
  bool has_array_ = false;
  std::string error_;
};

class JsonRows : public RowInput {
 public:
  JsonRows(RowInputOptions options, TextInput* text) : options_(std::move(options)), text_(text) {}

  absl::StatusOr<bool> Next(InputRow* row) override {
    if (ended_) return false;
    ended_ = std::exchange(in_wrong_row_, false) && !SkipWrongRow();
    if (ended_) return EndlessError();
    const int first = SkipToRow();
    line_ = next_line_;
    row_column_ = column_;
    is_spread_ = false;
    ended_ = first == TextInput::kEnd;
    if (ended_ && !in_array_) return false;
    if (ended_) return absl::InvalidArgumentError("the array has no end: the file is incomplete");
    const absl::Status status = first == '{' ? ReadRow(row) : RefuseOtherText();
    if (status.ok()) return true;
    if (!in_wrong_row_ || !in_array_ || is_spread_) return status;
    return absl::InvalidArgumentError(
        absl::StrCat(status.message(), "; the rest of this line is not read"));
  }

 private:
  absl::Status ReadRow(InputRow* row) {
    RowCursor::Window window{text_};
    RowParser parser(options_);
    const bool is_json = Json::sax_parse(RowCursor{&window}, RowCursor{&window}, &parser,
                                         Json::input_format_t::json, /*strict=*/false);
    const absl::string_view seen = window.ahead.substr(0, window.seen_bytes);
    if (is_json) {
      Pass(seen);
      if (options_.whole_row)
        row->value = next_line_ == line_ ? std::string(seen) : WithoutBlanks(seen);
      return parser.Take(options_.whole_row, row);
    }
    is_spread_ = seen.size() > 1 && IsLineEnd(seen[1]);
    // The last byte stays, because it may end this line or begin the next row.
    Pass(seen.substr(0, std::max<size_t>(seen.size() - 1, 1)));
    in_wrong_row_ = !(seen.back() == '{' && begins_line_);
    const absl::Status status = seen.size() == kRowBytesMax
                                    ? TooLongError()
                                    : parser.SyntaxError(seen.back(), window.exhausted);
    const uint64_t last_line = next_line_ - (in_wrong_row_ ? 0 : 1);
    if (last_line == line_) return status;
    return absl::InvalidArgumentError(
        absl::StrCat(status.message(), "; the row was read up to line ", last_line));
  }

  absl::Status RefuseOtherText() {
    in_wrong_row_ = true;
    const absl::string_view text = text_->Ahead(sizeof(kIncomplete));
    if (absl::StartsWith(text, kIncomplete)) return BrokeOffError();
    if (absl::StrContains(text.substr(0, sizeof(kIncomplete)), '\0')) return NotUtf8Error();
    return absl::InvalidArgumentError(
        text[0] == '/' || text[0] == '#'
            ? "it is not a JSON object, and JSON has no comments: remove it"
            : R"(it is not a JSON object: each row is one, like {"key":"a","value":"1"})");
  }

  // Takes bytes that stand ahead, and counts their lines.
  void Pass(absl::string_view bytes) {
    for (const char c : bytes) {
      if (c == '\r' || (c == '\n' && last_ != '\r')) ++next_line_;
      column_ = IsLineEnd(c) ? 0 : column_ + 1;
      begins_line_ = IsLineEnd(c) || (begins_line_ && IsJsonBlank(c));
      last_ = c;
    }
    text_->Skip(bytes.size());
  }

  // Passes over what stands between rows, and returns the next character.
  int SkipToRow() {
    for (size_t bytes = 0; bytes < kPassedOverBytesMax; ++bytes) {
      const int c = text_->Peek();
      // Files that were joined have a byte order mark each, and those of DOS end with Ctrl-Z.
      if (c == 0xEF && absl::StartsWith(text_->Ahead(3), "\uFEFF")) {
        text_->Skip(3);
        continue;
      }
      if (c == (in_array_ ? ']' : '[')) {
        in_array_ = !in_array_;
      } else if (!IsJsonBlank(c) && c != ',' && c != 0x1A && c != 0x1E) {  // RFC 7464 has the last.
        break;
      }
      Pass(text_->Ahead().substr(0, 1));
    }
    return text_->Peek();
  }

  // Passes over the rest of the line, and over the indented lines and the closing bracket of a row
  // that is spread. Returns false if they seem to have no end.
  bool SkipWrongRow() {
    for (size_t bytes = 0; bytes < kPassedOverBytesMax; ++bytes) {
      const int c = text_->Peek();
      if (c == TextInput::kEnd || (IsLineEnd(c) && !is_spread_)) return true;
      const bool is_outside =
          is_spread_ && begins_line_ && !IsJsonBlank(c) && column_ <= row_column_;
      if (!is_outside || c == '}') Pass(text_->Ahead().substr(0, 1));
      if (is_outside) return true;
    }
    return false;
  }

  const RowInputOptions options_;
  TextInput* const text_;
  uint64_t next_line_ = 1;
  size_t column_ = 0;
  char last_ = '\n';         // This byte was taken last.
  bool begins_line_ = true;  // Only blanks were taken of this line.
  bool in_array_ = false;
  bool ended_ = false;
  // These describe the latest row.
  size_t row_column_ = 0;
  bool in_wrong_row_ = false;
  bool is_spread_ = false;  // It is wrong, and its first line ends with its bracket.
};

}  // namespace

std::unique_ptr<RowInput> OpenJsonRows(const RowInputOptions& options, TextInput* text) {
  return std::make_unique<JsonRows>(options, text);
}

}  // namespace rasputin::client
