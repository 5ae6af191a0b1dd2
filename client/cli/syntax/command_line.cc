// Parsing by the table; the help is in command_help.cc.

#include "client/cli/syntax/command_line.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/text/quantities.h"
#include "client/cli/syntax/command_names.h"

namespace rasputin::client {
namespace {

using Words = std::vector<std::string>;

absl::Status CheckOperands(const CommandTable& table, const CommandRow& command, size_t given) {
  const Words names = absl::StrSplit(command.operands, ' ', absl::SkipEmpty());
  const size_t needed = static_cast<size_t>(std::count_if(
      names.begin(), names.end(), [](const std::string& name) { return name[0] != '['; }));
  const bool repeats = absl::StrContains(command.operands, "...");
  if (given >= needed && (repeats || given <= names.size())) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("'", command.name, "' takes ",
                   names.empty() ? "no operands" : absl::StrCat("the operands ", command.operands),
                   ", not ", given, SeeHelp(table, &command)));
}

// What seems to be an operand too many may be meant as the value of a switch.
absl::Status WithAdviceOnSwitch(const CommandTable& table, const std::string& name,
                                const absl::Status& error) {
  for (const auto& [typed, advice] : table.advice) {
    if (typed == "--" + name)
      return absl::InvalidArgumentError(absl::StrCat(error.message(), "; ", advice));
  }
  return error;
}

struct Split {
  Words words;
  std::vector<std::pair<std::string, std::string>> flags;
  std::optional<size_t> dashes_at;  // So many words stood before "--".
  bool prefix_is_operand = false;   // It was typed as for etcdctl: KEY --prefix.
};

bool NamesFlag(const CommandTable& table, const CommandRow* command, absl::string_view text) {
  return absl::ConsumePrefix(&text, "--") &&
         FindFlagOfAny(table, command, text.substr(0, text.find('='))) != nullptr;
}

// Reads the flag at `*at`, and moves `*at` to its value if that is the next argument.
absl::Status TakeFlag(const CommandTable& table, const Words& arguments, size_t* at, Split* split) {
  Words words = split->words;
  words.insert(words.end(), arguments.begin() + *at + 1, arguments.end());
  const NamedCommand named = FindCommand(table, words);
  std::string text = arguments[*at];
  if (text == "-h") text = "--help";
  if (text == "-r" && named.command != nullptr && FindFlag(named.command->flags, "recursive"))
    text = "--recursive";
  const size_t equal = text.find('=');
  const std::string typed = text.substr(0, equal);
  const std::string name(absl::StripPrefix(typed, "--"));
  // A name such as --hold may take a value in one command and none in another. Whether the flag
  // belongs to this command is checked later.
  const FlagRow* flag = FindFlagOfAny(table, named.command, name);
  const bool is_last = *at + 1 == arguments.size();
  if (name == typed || (flag == nullptr && name != "help")) {
    return absl::InvalidArgumentError(
        absl::StrCat("unknown flag ", typed, AdviceOnFlag(table, named.command, typed)));
  }
  if (flag == nullptr || flag->value.empty()) {
    if (text != typed) {
      return WithAdviceOnSwitch(table, name,
                                absl::InvalidArgumentError("flag " + typed + " takes no value"));
    }
    split->flags.emplace_back(name, "");
  } else if (text != typed) {
    split->flags.emplace_back(name, text.substr(equal + 1));
  } else if (name == "prefix" && named.command != nullptr &&
             split->words.size() == named.words + 1 &&
             (is_last || (named.alias != nullptr && absl::StartsWith(arguments[*at + 1], "--")))) {
    split->prefix_is_operand = true;
  } else if (is_last) {
    return absl::InvalidArgumentError(
        absl::StrCat("flag ", typed, " takes a value: ", typed, " ", flag->value));
  } else if (NamesFlag(table, named.command, arguments[*at + 1])) {
    // A shell leaves out a variable that is neither set nor quoted.
    return absl::InvalidArgumentError(
        absl::StrCat("flag ", typed, " takes a value, but another flag follows it: write ", typed,
                     "=", flag->value));
  } else {
    split->flags.emplace_back(name, arguments[++*at]);
  }
  return absl::OkStatus();
}

// No flag begins with a digit, so -5 and -.5 are operands.
bool LooksLikeFlag(absl::string_view text) {
  if (!absl::ConsumePrefix(&text, "-") || text.empty()) return false;
  absl::ConsumePrefix(&text, ".");
  return text.empty() || !absl::ascii_isdigit(text[0]);
}

// CLI11 cannot give the manual's meanings. It lets `--token-file=` take the next argument, does not
// tell `--expect --hex` from `--expect=--hex`, and in newer versions reads the value [[11]] as [1].
absl::StatusOr<Split> SplitArguments(const CommandTable& table, const Words& arguments) {
  Split split;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& text = arguments[i];
    if (text == "--") {
      split.dashes_at = split.words.size();
      split.words.insert(split.words.end(), arguments.begin() + i + 1, arguments.end());
      break;
    }
    if (!LooksLikeFlag(text)) {
      split.words.push_back(text);
    } else if (absl::Status taken = TakeFlag(table, arguments, &i, &split); !taken.ok()) {
      return taken;
    }
  }
  if (split.prefix_is_operand) {
    const auto operand = split.words.begin() + FindCommand(table, split.words).words;
    split.flags.emplace_back("prefix", *operand);
    split.words.erase(operand);
  }
  // `help kv` and `kv help` mean `kv --help`, but `get help` reads a key.
  Words& words = split.words;
  const bool help_first = !words.empty() && words[0] == "help";
  if (help_first ||
      (words.size() == 2 && words[1] == "help" && !NextWords(table, {words[0]}, true).empty())) {
    words.erase(words.begin() + (help_first ? 0 : 1));
    split.flags.emplace_back("help", "");
  }
  return split;
}

// The words name no command. That is right only for the help of a group.
absl::Status CheckTopic(const CommandTable& table, const Words& words, bool help) {
  const Words next = NextWords(table, words, true);
  if (next.empty()) {
    // What follows the name may be a key or a value.
    const bool in_group = !NextWords(table, {words[0]}, true).empty();
    return absl::InvalidArgumentError(absl::StrCat("unknown command '", words[0],
                                                   in_group ? " " + words[1] : "", "'",
                                                   AdviceOnCommand(table, words)));
  }
  if (help) return absl::OkStatus();
  const std::string topic = absl::StrJoin(words, " ");
  return absl::InvalidArgumentError(absl::StrCat("'", topic, "' needs one more word (",
                                                 absl::StrJoin(next, ", "), "); see ",
                                                 table.program, " ", topic, " --help"));
}

}  // namespace

absl::StatusOr<CommandLine> CommandLine::Parse(const CommandTable& table, const Words& arguments) {
  const absl::StatusOr<Split> split = SplitArguments(table, arguments);
  if (!split.ok()) return split.status();
  const NamedCommand named = FindCommand(table, split->words);
  CommandLine line;
  line.command = named.command;
  for (const auto& [name, value] : split->flags) line.given_[name].push_back(value);
  line.help = line.Has("help") || split->words.empty();
  if (line.command == nullptr) {
    line.topic = absl::StrJoin(split->words, " ");
    if (absl::Status topic = CheckTopic(table, split->words, line.help); !topic.ok()) return topic;
    return line;
  }
  line.operands_.assign(split->words.begin() + named.words, split->words.end());
  if (split->dashes_at.has_value())
    line.dashes_at_ = std::max(*split->dashes_at, named.words) - named.words;
  if (named.alias != nullptr && !named.alias->interval_command.empty() &&
      (line.Has("prefix") || line.operands_.size() == 2)) {
    line.command = FindCommand(table, absl::StrSplit(named.alias->interval_command, ' ')).command;
  }
  line.topic = line.command->name;
  if (line.help) return line;
  for (const std::vector<FlagRow>* flags : {&table.flags, &line.command->flags}) {
    for (const FlagRow& flag : *flags) line.rows_[flag.name] = &flag;
  }
  for (const auto& [name, value] : split->flags) {
    if (line.rows_.count(name) != 0) continue;
    return absl::InvalidArgumentError(absl::StrCat("'", line.command->name, "' has no flag --",
                                                   name,
                                                   AdviceOnFlag(table, line.command, "--" + name)));
  }
  absl::Status operands = CheckOperands(table, *line.command, line.operands_.size());
  if (operands.ok()) return line;
  for (const auto& [name, value] : split->flags) {
    if (value.empty() && !line.operands_.empty())
      operands = WithAdviceOnSwitch(table, name, operands);
  }
  return operands;
}

std::string CommandLine::Text(const std::string& flag) const {
  const auto given = given_.find(flag);
  if (given != given_.end()) return given->second.back();
  const auto row = rows_.find(flag);
  return row == rows_.end() ? std::string() : row->second->default_value;
}

Words CommandLine::Texts(const std::string& flag) const {
  return Has(flag) ? given_.at(flag) : Words();
}

absl::StatusOr<uint64_t> CommandLine::Number(const std::string& flag, uint64_t min,
                                             uint64_t max) const {
  const auto row = rows_.find(flag);
  const bool is_size = row != rows_.end() && row->second->value == "BYTES";
  api::ParsedNumber number;
  if (uint64_t plain = 0; absl::SimpleAtoi(Text(flag), &plain)) {
    number.value = plain;
  } else if (is_size) {
    number = api::ParseQuantity(Text(flag), api::Unit::kBytes);
  }
  if (number.value.has_value() && *number.value >= min && *number.value <= max)
    return *number.value;
  return absl::InvalidArgumentError(absl::StrCat(
      "flag --", flag, " must be a ", is_size ? "size like 64MiB, or a " : "", "number from ", min,
      " to ", max, ", not '", Text(flag), "'", number.hint.empty() ? "" : ": ", number.hint));
}

absl::StatusOr<std::chrono::milliseconds> CommandLine::Duration(const std::string& flag) const {
  const api::ParsedNumber ms = api::ParseTimeWithUnit(Text(flag));
  const std::chrono::milliseconds duration(ms.value.value_or(0));
  if (duration.count() > 0 && duration <= std::chrono::hours(24)) return duration;
  return absl::InvalidArgumentError(
      absl::StrCat("flag --", flag, " must be a time like 10s or 500ms, at most 24h, not '",
                   Text(flag), "'", ms.hint.empty() ? "" : ": ", ms.hint));
}

std::vector<std::string> SplitList(const std::string& text) {
  return absl::StrSplit(text, ',', absl::SkipWhitespace());
}

std::string CommandLine::Operand(size_t index) const {
  return index < operands_.size() ? operands_[index] : std::string();
}

absl::StatusOr<uint64_t> CommandLine::OperandNumber(size_t index, const std::string& what) const {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(Operand(index), &number)) {
    return absl::InvalidArgumentError(
        absl::StrCat(what, " must be a number, not '", Operand(index), "'"));
  }
  return number;
}

}  // namespace rasputin::client
