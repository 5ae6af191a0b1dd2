// See command_names.h.

#include "client/cli/syntax/command_names.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/text/nearest_name.h"

namespace rasputin::client {
namespace {

using Words = std::vector<std::string>;

Words WordsOfName(const std::string& name) { return absl::StrSplit(name, ' '); }

bool BeginsWith(const Words& words, const Words& beginning) {
  return words.size() >= beginning.size() &&
         std::equal(beginning.begin(), beginning.end(), words.begin());
}

Words AllNames(const CommandTable& table, bool with_aliases) {
  Words names;
  for (const CommandRow& command : table.commands) names.push_back(command.name);
  if (!with_aliases) return names;
  for (const AliasRow& alias : table.aliases) names.push_back(alias.name);
  return names;
}

// Returns the name that is nearest to the first one or two words, or nothing.
std::string NearestCommand(const CommandTable& table, const Words& words) {
  const std::string typed = absl::AsciiStrToLower(words[0]);
  const std::string first = api::NearestName(typed, NextWords(table, {}, true));
  if (first.empty()) return api::NearestName(typed, AllNames(table, false));
  const Words next = NextWords(table, {first}, true);
  const std::string second =
      words.size() > 1 ? api::NearestName(absl::AsciiStrToLower(words[1]), next) : "";
  if (!second.empty()) return absl::StrCat(first, " ", second);
  return first == words[0] ? "" : first;
}

}  // namespace

NamedCommand FindCommand(const CommandTable& table, const Words& words) {
  for (const CommandRow& command : table.commands) {
    const Words name = WordsOfName(command.name);
    if (BeginsWith(words, name)) return {&command, nullptr, name.size()};
  }
  for (const AliasRow& alias : table.aliases) {
    const Words name = WordsOfName(alias.name);
    if (!BeginsWith(words, name)) continue;
    return {FindCommand(table, WordsOfName(alias.command)).command, &alias, name.size()};
  }
  return {};
}

Words NextWords(const CommandTable& table, const Words& words, bool with_aliases) {
  Words next;
  for (const std::string& text : AllNames(table, with_aliases)) {
    const Words name = WordsOfName(text);
    if (name.size() <= words.size() || !BeginsWith(name, words)) continue;
    const std::string& word = name[words.size()];
    if (std::find(next.begin(), next.end(), word) == next.end()) next.push_back(word);
  }
  return next;
}

bool BelongsTo(absl::string_view name, absl::string_view topic) {
  return topic.empty() || name == topic || absl::StartsWith(name, absl::StrCat(topic, " "));
}

const FlagRow* FindFlag(const std::vector<FlagRow>& flags, absl::string_view name) {
  for (const FlagRow& flag : flags) {
    if (name == flag.name) return &flag;
  }
  return nullptr;
}

const FlagRow* FindFlagOfAny(const CommandTable& table, const CommandRow* command,
                             absl::string_view name) {
  if (const FlagRow* own = command == nullptr ? nullptr : FindFlag(command->flags, name))
    return own;
  if (const FlagRow* flag = FindFlag(table.flags, name)) return flag;
  for (const CommandRow& other : table.commands) {
    if (const FlagRow* flag = FindFlag(other.flags, name)) return flag;
  }
  return nullptr;
}

std::string SeeHelp(const CommandTable& table, const CommandRow* command) {
  return absl::StrCat("; see ", table.program, command == nullptr ? "" : " ",
                      command == nullptr ? "" : command->name, " --help");
}

std::string AdviceOnCommand(const CommandTable& table, const Words& words) {
  for (const auto& [typed, advice] : table.advice) {
    if (BeginsWith(words, WordsOfName(typed))) return absl::StrCat("; ", advice);
  }
  if (const std::string nearest = NearestCommand(table, words); !nearest.empty()) {
    return absl::StrCat("; did you mean `", table.program, " ", nearest, "`?");
  }
  if (NextWords(table, {words[0]}, true).empty()) return SeeHelp(table, nullptr);
  return absl::StrCat("; see ", table.program, " ", words[0], " --help");
}

std::string AdviceOnFlag(const CommandTable& table, const CommandRow* command,
                         absl::string_view flag) {
  for (const auto& [typed, advice] : table.advice) {
    if (flag == typed) return absl::StrCat("; ", advice);
  }
  if (!absl::StartsWith(flag, "--")) {
    return absl::StrCat("; flags begin with two dashes, and '--' ends them",
                        SeeHelp(table, command));
  }
  Words names;
  if (command != nullptr) {
    for (const FlagRow& row : command->flags) names.push_back(row.name);
  }
  for (const FlagRow& row : table.flags) names.push_back(row.name);
  const std::string nearest = api::NearestName(absl::AsciiStrToLower(flag.substr(2)), names);
  if (nearest.empty()) return SeeHelp(table, command);
  return absl::StrCat("; did you mean --", nearest, "?");
}

}  // namespace rasputin::client
