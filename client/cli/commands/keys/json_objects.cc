// See json_objects.h.

#include "client/cli/commands/keys/json_objects.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/keys/row_input.h"
#include "client/cli/commands/keys/row_output.h"

namespace rasputin::client {
namespace {

constexpr size_t kPassedOverBytesMax = 4 * kRowBytesMax;

bool IsLineEnd(int c) { return c == '\n' || c == '\r'; }
bool IsJsonBlank(int c) { return c == ' ' || c == '\t' || IsLineEnd(c); }

absl::Status UnclosedError() {
  return absl::InvalidArgumentError(
      "it is not a JSON object, because a quote or bracket is not closed: write a line end in a "
      "text as \\n, and check whether the file was cut short");
}

absl::Status NoObjectError(absl::string_view beginning) {
  if (absl::StartsWith(beginning, kIncomplete)) return BrokeOffError();
  if (absl::StartsWith(beginning, absl::string_view("\0", 1))) return NotUtf8Error();
  return absl::InvalidArgumentError(
      absl::StartsWith(beginning, "/") || absl::StartsWith(beginning, "#")
          ? "it is not a JSON object, and JSON has no comments: remove it"
          : R"(it is not a JSON object: each row is one, like {"key":"a","value":"1"})");
}

// Two words stay apart, so that what was wrong stays wrong.
std::string WithoutBlanks(const std::string& object) {
  std::string compact;
  bool in_string = false;
  for (size_t i = 0; i < object.size(); ++i) {
    const char c = object[i];
    if (!in_string && IsJsonBlank(c)) {
      const auto is_sign = [](char one) { return absl::StrContains("{}[]:,\"", one); };
      if (IsJsonBlank(object[i + 1]) || is_sign(object[i + 1]) || is_sign(compact.back())) continue;
    }
    compact += c;
    if (c == '"') in_string = !in_string;
    if (c == '\\' && in_string) compact += object[++i];
  }
  return compact;
}

}  // namespace

int JsonObjects::Take() {
  const int c = text_->Get();
  if (c == '\r' || (c == '\n' && last_ != '\r')) ++next_line_;
  return last_ = c;
}

bool JsonObjects::SkipLine() {
  for (size_t bytes = 0; bytes < kPassedOverBytesMax; ++bytes) {
    const int c = Take();
    if (IsLineEnd(c) || c == TextInput::kEnd) return true;
  }
  return false;
}

int JsonObjects::SkipToRow() {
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
    Take();
  }
  return text_->Peek();
}

absl::StatusOr<bool> JsonObjects::Next(std::string* object) {
  if (ended_) return false;
  // Nobody knows where the next row of a damaged line begins, nor whether an array ends in it.
  if (std::exchange(in_wrong_line_, false)) {
    ended_ = !SkipLine();
    if (ended_) return EndlessError();
  }
  const int first = SkipToRow();
  line_ = next_line_;
  if (first == TextInput::kEnd) {
    ended_ = true;
    if (!in_array_) return false;
    return absl::InvalidArgumentError("the array has no end: the file is incomplete");
  }
  const absl::Status status =
      first == '{' ? ReadObject(object) : NoObjectError(text_->Ahead(std::strlen(kIncomplete)));
  if (!status.ok()) {
    in_wrong_line_ |= first != '{';
    if (!in_wrong_line_ || !in_array_) return status;
    return absl::InvalidArgumentError(
        absl::StrCat(status.message(), "; the rest of this line is not read"));
  }
  if (next_line_ != line_) *object = WithoutBlanks(*object);
  return true;
}

absl::Status JsonObjects::ReadObject(std::string* object) {
  object->clear();
  std::string open;  // These brackets are not closed yet.
  int before = 0;    // This is the last character that was no blank.
  bool begins_line = false;
  do {
    const int c = text_->Peek();
    if (c == TextInput::kEnd) return UnclosedError();
    if (c == '{' && begins_line) {
      const bool fits =
          open.back() == '[' ? before == '[' || before == ',' : before == ':' && !IsLineEnd(last_);
      if (!fits) return UnclosedError();
    }
    *object += static_cast<char>(Take());
    if (c == '"' && !ReadString(object) && object->size() <= kRowBytesMax) return UnclosedError();
    if (object->size() > kRowBytesMax) {
      in_wrong_line_ = true;
      return TooLongError();
    }
    if (c == '{' || c == '[') open += static_cast<char>(c);
    if (c == '}' || c == ']') open.pop_back();
    begins_line = IsLineEnd(c) || (begins_line && IsJsonBlank(c));
    if (!IsJsonBlank(c)) before = c;
  } while (!open.empty());
  return absl::OkStatus();
}

bool JsonObjects::ReadString(std::string* object) {
  while (object->size() <= kRowBytesMax) {
    const absl::string_view ahead = text_->Ahead();
    const auto is_special = [](char c) { return c == '"' || c == '\\' || IsLineEnd(c); };
    const auto plain =
        static_cast<size_t>(std::find_if(ahead.begin(), ahead.end(), is_special) - ahead.begin());
    object->append(ahead.data(), plain);
    text_->Skip(plain);
    if (ahead.empty()) return false;
    if (plain == ahead.size()) continue;
    const int c = text_->Peek();
    if (IsLineEnd(c)) return false;
    *object += static_cast<char>(Take());
    if (c == '"') return true;
    if (text_->Peek() == '"' || text_->Peek() == '\\') *object += static_cast<char>(Take());
  }
  return false;
}

}  // namespace rasputin::client
