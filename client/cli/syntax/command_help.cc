// Writes the help from the table of commands.
//
// It is a part of command_line.h, and pure. deploy/manual_page.py reads its paragraphs.

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/cli/syntax/command_line.h"
#include "client/cli/syntax/command_names.h"

namespace rasputin::client {
namespace {

using HelpRows = std::vector<std::pair<std::string, std::string>>;

constexpr size_t kListColumnsMax = 100;

// The second column goes on in further lines where it would pass `columns_max`.
std::string TermsText(const HelpRows& rows, size_t columns_max = std::string::npos) {
  size_t width = 0;
  for (const auto& row : rows) width = std::max(width, row.first.size());
  std::string text;
  for (const auto& row : rows) {
    std::string line =
        absl::StrCat("  ", row.first, std::string(width - row.first.size() + 1, ' '));
    for (const absl::string_view word : absl::StrSplit(row.second, ' ')) {
      if (line.size() + 1 + word.size() > columns_max) {
        absl::StrAppend(&text, line, "\n");
        line.assign(width + 3, ' ');
      }
      absl::StrAppend(&line, " ", word);
    }
    absl::StrAppend(&text, line, "\n");
  }
  return text;
}

std::string Section(const std::string& title, const std::string& lines) {
  return lines.empty() ? "" : absl::StrCat("\n", title, ":\n", lines);
}

std::string FlagsText(const std::vector<FlagRow>& flags) {
  HelpRows rows;
  for (const FlagRow& flag : flags) {
    rows.emplace_back(absl::StrCat("--", flag.name, flag.value.empty() ? "" : " ", flag.value),
                      absl::StrCat(flag.sentence, flag.default_value.empty() ? "" : " Default: ",
                                   flag.default_value, flag.default_value.empty() ? "" : "."));
  }
  return TermsText(rows);
}

std::string ExamplesText(const CommandTable& table, const std::vector<std::string>& examples,
                         const std::string& topic) {
  std::string text;
  for (const std::string& example : examples) {
    if (BelongsTo(example, topic))
      absl::StrAppend(&text, "  $ ", table.program, " ", example, "\n");
  }
  return Section("Examples", text);
}

std::string UsageOf(const CommandRow& command) {
  return absl::StrCat(command.name, command.operands.empty() ? "" : " ", command.operands);
}

std::string CommandText(const CommandTable& table, const CommandRow& command) {
  std::vector<std::string> aliases;
  for (const AliasRow& alias : table.aliases) {
    if (alias.command == command.name) aliases.push_back(alias.name);
  }
  return absl::StrCat(
      "Usage: ", table.program, " ", UsageOf(command), command.flags.empty() ? "" : " [flags]",
      "\n\n", command.sentence, "\n",
      aliases.empty() ? "" : absl::StrCat("\nOther names: ", absl::StrJoin(aliases, ", "), "\n"),
      ExamplesText(table, table.examples, command.name),
      Section("Flags", FlagsText(command.flags)));
}

// Returns the first clause of the command's sentence.
std::string SummaryOf(const CommandRow& command) {
  absl::string_view summary = command.sentence;
  for (const char* end : {". ", "; ", ": "}) summary = summary.substr(0, summary.find(end));
  return std::string(absl::StripSuffix(summary, "."));
}

// Returns the title of the command's group, or that of the last group if none names it.
std::string HeadingOf(const CommandTable& table, const CommandRow& command) {
  for (const GroupRow& group : table.groups) {
    for (const std::string& topic : group.topics) {
      if (BelongsTo(command.name, topic)) return group.title;
    }
  }
  return table.groups.back().title;
}

std::string OverviewText(const CommandTable& table) {
  std::string text = absl::StrCat("Usage: ", table.program, " COMMAND [operands] [flags]\n\n",
                                  table.sentence, "\n", ExamplesText(table, table.first_steps, ""));
  for (const GroupRow& group : table.groups) {
    HelpRows rows;
    for (const CommandRow& command : table.commands) {
      if (HeadingOf(table, command) != group.title) continue;
      rows.emplace_back(UsageOf(command), SummaryOf(command));
    }
    text += Section(group.title, TermsText(rows, kListColumnsMax));
  }
  return text;
}

std::string TopicText(const CommandTable& table, const std::string& topic) {
  HelpRows commands;
  for (const CommandRow& command : table.commands) {
    if (command.name == topic) return CommandText(table, command);
    if (BelongsTo(command.name, topic)) commands.emplace_back(UsageOf(command), SummaryOf(command));
  }
  HelpRows aliases;
  for (const AliasRow& alias : table.aliases) {
    if (BelongsTo(alias.name, topic)) aliases.emplace_back(alias.name, "Means " + alias.command);
  }
  return absl::StrCat(
      "Usage: ", table.program, " ", topic, " COMMAND [operands] [flags]\n",
      Section("Commands (each has a --help of its own)", TermsText(commands, kListColumnsMax)),
      Section("Other names", TermsText(aliases)), ExamplesText(table, table.examples, topic));
}

}  // namespace

std::string HelpText(const CommandTable& table, const std::string& topic) {
  return absl::StrCat(topic.empty() ? OverviewText(table) : TopicText(table, topic),
                      Section("Flags of every command", FlagsText(table.flags)));
}

}  // namespace rasputin::client
