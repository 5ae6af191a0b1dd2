// See txn_text.h.

#include "client/cli/commands/keys/txn_text.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

// The largest commit fits, even if each of its bytes is escaped.
constexpr size_t kTextBytesMax = 80 << 20;
constexpr size_t kStatementsMax = 16384;

// Word processors and web pages put these in the place of quotes and blanks.
constexpr const char* kCurlyQuotes[] = {"\u201C", "\u201D", "\u201E", "\u2018", "\u2019", "\u201A"};
constexpr const char* kOddBlanks[] = {"\u00A0", "\u202F", "\u200B", "\u3000"};

// Takes the words of one line, and keeps the first error.
class TxnWords {
 public:
  TxnWords(absl::string_view line, bool hex) : rest_(line), hex_(hex) {}

  // A comment may begin only where the line may end, so that `set colour #fff` keeps its value.
  bool AtEnd() {
    rest_ = absl::StripLeadingAsciiWhitespace(rest_);
    return !status_.ok() || rest_.empty() || rest_.front() == '#';
  }

  std::string Text(absl::string_view name) {
    rest_ = absl::StripLeadingAsciiWhitespace(rest_);
    if (rest_.empty()) return Fail(absl::StrCat(name, " is missing"));
    return rest_.front() == '"' || rest_.front() == '\'' ? Quoted() : Bare();
  }

  std::string Keyword(absl::string_view name) { return absl::AsciiStrToLower(Text(name)); }

  std::string Bytes(const std::string& name) {
    absl::StatusOr<std::string> bytes = BytesOf(Text(name), hex_, name);
    return bytes.ok() ? *std::move(bytes) : Fail(bytes.status().message());
  }

  std::string Key() {
    std::string key = Bytes("KEY");
    if (key.empty()) Fail("KEY must not be empty");
    return key;
  }

  uint64_t Number(absl::string_view name) {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(Text(name), &number) || number == 0) {
      Fail(absl::StrCat(name, " must be a number above 0"));
    }
    return number;
  }

  std::string Fail(absl::string_view cause) {
    status_.Update(absl::InvalidArgumentError(cause));
    return "";
  }
  const absl::Status& status() const { return status_; }

 private:
  std::string Bare() {
    std::string word(rest_.begin(), std::find_if(rest_.begin(), rest_.end(), absl::ascii_isspace));
    rest_.remove_prefix(word.size());
    for (const char* quote : kCurlyQuotes) {
      if (absl::StartsWith(word, quote)) Fail("it has typographic quotes; use \" or '");
    }
    for (const char* blank : kOddBlanks) {
      if (!absl::StrContains(word, blank)) continue;
      Fail("it has a no-break or other special space; use a plain one, or put the word in quotes");
    }
    return word;
  }

  std::string Quoted() {
    const char quote = rest_.front();
    size_t end = 1;
    while (end < rest_.size() && rest_[end] != quote) {
      end += quote == '"' && rest_[end] == '\\' ? 2 : 1;
    }
    if (end >= rest_.size()) return Fail("a quote is not closed; write a line break as \"\\n\"");
    const absl::string_view inner = rest_.substr(1, end - 1);
    rest_.remove_prefix(end + 1);
    if (!rest_.empty() && !absl::ascii_isspace(rest_.front())) {
      return Fail("a blank must follow a closing quote; within double quotes, write one as \\\"");
    }
    std::string word(inner);
    if (quote == '"' && !absl::CUnescape(inner, &word)) {
      return Fail(
          "a backslash does not begin a valid C escape sequence; double it, or use single quotes");
    }
    return word;
  }

  absl::string_view rest_;
  const bool hex_;
  absl::Status status_;
};

constexpr char kTooManyWords[] = "it has too many words; put a key or value with blanks in quotes";

uint64_t ReadTimeToLive(TxnWords* words) {
  const uint64_t ms = ParseMilliseconds(words->Text("TIME")).value_or(0);
  if (ms == 0) words->Fail("--ttl takes a time like 500ms, 10m or 7d");
  return ms;
}

void ReadSet(TxnWords* words, kv::v1::SetOperation* set) {
  set->set_key(words->Key());
  set->set_value(words->Bytes("VALUE"));
  while (!words->AtEnd()) {
    const std::string option = words->Keyword("");
    if (option == "--ttl") {
      set->set_expires_after_ms(ReadTimeToLive(words));
    } else if (option == "--lease") {
      set->set_lease_id(words->Number("ID"));
    } else if (option == "--keep-expiry") {
      set->set_keep_expiry(true);
    } else {
      words->Fail(kTooManyWords);
    }
  }
  if (set->keep_expiry() && set->lease_id() != 0) {
    words->Fail("give either --lease or --keep-expiry, which keeps the key's own lease");
  }
}

void ReadAdd(TxnWords* words, kv::v1::AddOperation* add) {
  add->set_key(words->Key());
  int64_t amount = 0;
  if (!absl::SimpleAtoi(words->Text("AMOUNT"), &amount))
    words->Fail("AMOUNT must be a whole number of 64 bits, like 5 or -5");
  add->set_amount(amount);
  if (words->AtEnd()) return;
  if (words->Keyword("") != "--ttl") words->Fail(kTooManyWords);
  add->set_expires_after_ms(ReadTimeToLive(words));
}

void ReadAppend(TxnWords* words, txn::v1::LogAppend* append) {
  append->set_stream(words->Text("STREAM"));
  if (append->stream().empty()) words->Fail("STREAM must not be empty");
  auto* record = append->add_records();
  record->set_value(words->Bytes("VALUE"));
  while (!words->AtEnd()) {
    const std::string option = words->Keyword("");
    if (option == "--key") {
      record->set_key(words->Key());
    } else if (option == "--partition") {
      uint32_t partition = 0;
      if (!absl::SimpleAtoi(words->Text("NUMBER"), &partition))
        words->Fail("--partition takes a number from 0 on");
      append->set_partition(partition);
    } else if (option == "--header") {
      const std::string text = words->Text("NAME=VALUE");
      const size_t sign = text.find('=');
      if (sign == std::string::npos) words->Fail("--header takes NAME=VALUE");
      auto* header = record->add_headers();
      header->set_name(text.substr(0, sign));
      header->set_value(text.substr(sign + 1));
    } else {
      words->Fail(kTooManyWords);
    }
  }
}

void ReadComparison(TxnWords* words, txn::v1::Comparison* comparison) {
  comparison->set_key(words->Key());
  const std::string kind = words->Keyword("the condition");
  if (kind == "value") {
    comparison->set_value(words->Bytes("VALUE"));
  } else if (kind == "version") {
    comparison->set_version(words->Number("VERSION"));
  } else if (kind == "absent") {
    comparison->set_absent(true);
  } else if (kind == "present") {
    comparison->set_present(true);
  } else {
    words->Fail("after `if KEY` comes value VALUE, version VERSION, absent or present");
  }
}

class Statements {
 public:
  explicit Statements(std::string collection) : collection_(std::move(collection)) {}

  void Read(TxnWords* words, size_t line) {
    if (++count_ > kStatementsMax) words->Fail("there are too many lines; divide the transaction");
    txn::v1::CommitRequest& request = text_.request;
    const std::string verb = words->Keyword("");
    if (verb == "if") {
      if (otherwise_ || HasSteps()) {
        words->Fail("each `if` must come before all operations, because it guards them all");
      }
      txn::v1::Comparison* comparison = request.add_comparisons();
      comparison->set_collection(collection_);
      ReadComparison(words, comparison);
      text_.comparison_lines.push_back(line);
    } else if (verb == "else") {
      if (std::exchange(otherwise_, true) || request.comparisons().empty() || !words->AtEnd()) {
        words->Fail("`else` stands once, on a line of its own, and needs an `if`");
      }
    } else if (verb == "set") {
      ReadSet(words, AddOperation()->mutable_set());
    } else if (verb == "add") {
      ReadAdd(words, AddOperation()->mutable_add());
    } else if (verb == "append") {
      if (otherwise_) words->Fail("`append` must come before `else`");
      txn::v1::LogAppend* append = request.add_appends();
      append->set_collection(collection_);
      ReadAppend(words, append);
    } else if (verb == "del") {
      AddOperation()->mutable_delete_()->set_key(words->Key());
    } else if (verb == "get") {
      AddOperation()->mutable_get()->set_key(words->Key());
    } else if (verb == "collection") {
      collection_ = words->Text("NAME");
      if (!IsUtf8(collection_)) words->Fail("NAME must be text");
    } else {
      words->Fail(
          "it must begin with if, set, add, del, get, append, else or collection, and then a "
          "blank");
    }
    if (!words->AtEnd()) words->Fail(kTooManyWords);
  }

  absl::StatusOr<TxnText> Finish() {
    if (text_.request.comparisons().empty() && !HasSteps()) {
      return absl::InvalidArgumentError("the transaction is empty; see rasputin txn --help");
    }
    return std::move(text_);
  }

 private:
  bool HasSteps() const {
    return !text_.request.operations().empty() || !text_.request.appends().empty();
  }

  txn::v1::Operation* AddOperation() {
    auto* operation = otherwise_ ? text_.request.add_otherwise() : text_.request.add_operations();
    operation->set_collection(collection_);
    return operation;
  }

  TxnText text_;
  std::string collection_;
  bool otherwise_ = false;
  size_t count_ = 0;
};

}  // namespace

absl::StatusOr<TxnText> ReadTxnText(TextInput* input, const std::string& collection, bool hex) {
  Statements statements(collection);
  size_t bytes = 0;
  LineReader lines(input, kTextBytesMax);
  for (std::string line; lines.Next(&line);) {
    const size_t number = lines.number();
    bytes += line.size() + 1;
    TxnWords words(line, hex);
    if (lines.too_long() || bytes > kTextBytesMax)
      words.Fail("the text is far longer than the 16 MiB of a commit");
    if (!words.AtEnd() && (!IsUtf8(line) || absl::StrContains(line, '\0'))) {
      words.Fail(
          "it is not text in this encoding; name the right one, like --encoding windows-1252 "
          "or UTF-16LE");
    }
    if (!words.AtEnd()) statements.Read(&words, number);
    if (!words.status().ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", number, ": ", words.status().message()));
    }
  }
  if (input->failed()) {
    return absl::InvalidArgumentError("cannot read the transaction: give a file, not a directory");
  }
  return statements.Finish();
}

}  // namespace rasputin::client
