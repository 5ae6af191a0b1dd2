// The rows of JSON; part of row_input.h.
//
// Numbers and truth values are stored as they are written. Fields that are not asked for may hold
// anything.

#include <cstddef>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/keys/json_objects.h"
#include "client/cli/commands/keys/row_input.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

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

  absl::Status Parse(const std::string& object, bool whole_row, InputRow* row) {
    if (!Json::sax_parse(object, this)) return SyntaxError(object);
    absl::Status status = key_.Take(&row->key);
    if (!key_.found() && !value_.found()) {
      return absl::InvalidArgumentError(absl::StrCat(
          status.message(), has_array_ ? ". If a field holds all rows, take it out with `jq .FIELD`"
                                       : ". If its names are the keys, use `jq to_entries`"));
    }
    row->expires = std::move(expires_);
    row->version = std::move(version_);
    row->lease_id = std::move(lease_id_);
    if (whole_row) row->value = object;
    if (!whole_row) status.Update(value_.Take(&row->value));
    return status;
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
  bool parse_error(size_t position, const std::string&, const Json::exception& error) override {
    error_at_ = position;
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
    if (text != nullptr && name_ == "version") version_ = *text;
    if (text != nullptr && name_ == "lease_id") lease_id_ = *text;
    return true;
  }

  // The parser's own message quotes the row, so it is not shown.
  absl::Status SyntaxError(const std::string& object) const {
    const absl::string_view said = absl::string_view(error_).substr(0, error_.find("last read"));
    const char c = error_at_ - 1 < object.size() ? object[error_at_ - 1] : ' ';
    const char* cause = "names and texts need straight double quotes, with commas between fields";
    if (absl::StrContains(said, "invalid string")) {
      cause = "a text has a tab, a backslash or half a character that is not escaped right";
    } else if (c == '\\') {
      cause =
          "a backslash stands outside of quotes; if the file is rich text, save it as plain text";
    } else if (c == '/' || c == '#') {
      cause = "JSON has no comments";
    } else if (c == '}' || c == ']') {
      cause = "there is an extra comma, or a value is missing, before a closing bracket";
    } else if (absl::StrContains("NITF", c) || absl::StrContains(said, "invalid number")) {
      cause = "JSON has only true, false, null and plain numbers; anything else needs quotes";
    }
    return absl::InvalidArgumentError(absl::StrCat("it is not a JSON object: ", cause));
  }

  RowField key_;
  RowField value_;
  std::string expires_;
  std::string version_;
  std::string lease_id_;
  std::string name_;
  size_t depth_ = 0;
  bool has_array_ = false;
  size_t error_at_ = 0;
  std::string error_;
};

class JsonRows : public RowInput {
 public:
  JsonRows(RowInputOptions options, TextInput* text)
      : options_(std::move(options)), objects_(text) {}

  absl::StatusOr<bool> Next(InputRow* row) override {
    absl::StatusOr<bool> more = objects_.Next(&object_);
    line_ = objects_.line();
    if (!more.ok() || !*more) return more;
    if (!IsUtf8(object_) || absl::StrContains(object_, '\0')) return NotUtf8Error();
    const absl::Status status = RowParser(options_).Parse(object_, options_.whole_row, row);
    if (!status.ok()) return status;
    return true;
  }

 private:
  const RowInputOptions options_;
  JsonObjects objects_;
  std::string object_;
};

}  // namespace

std::unique_ptr<RowInput> OpenJsonRows(const RowInputOptions& options, TextInput* text) {
  return std::make_unique<JsonRows>(options, text);
}

}  // namespace rasputin::client
