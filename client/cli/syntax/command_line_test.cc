// The parser on a small table, and rules that the real table keeps.

#include "client/cli/syntax/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/cli/syntax/command_names.h"
#include "client/cli/syntax/command_table.h"
#include "client/cli/syntax/completion.h"

namespace rasputin::client {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

const CommandTable& Table() {
  static const CommandTable* const table =
      new CommandTable{"tool",
                       "A tool.",
                       {{"timeout", "TIME", "10s", "How long."}},
                       {{"kv get", "KEY [MORE]", "Reads. Or not.", {{"raw", "", "", "Bytes."}}},
                        {"kv set", "KEY VALUE", "Writes.", {{"file", "PATH", "", "From a file."}}},
                        {"list", "", "Lists.", {{"limit", "COUNT", "7", "How many."}}}}};
  return *table;
}

absl::StatusOr<CommandLine> Parse(const std::vector<std::string>& arguments) {
  return CommandLine::Parse(Table(), arguments);
}

std::string ErrorOf(const std::vector<std::string>& arguments) {
  const auto line = Parse(arguments);
  return line.ok() ? "no error" : std::string(line.status().message());
}

TEST(CommandLine, TakesFlagsAnywhereAndInBothForms) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{"--timeout", "3s", "kv", "get", "k", "--raw"},
                                             {"kv", "--timeout=3s", "get", "--raw", "k"},
                                             {"kv", "get", "--raw", "k", "--timeout", "3s"}}) {
    const auto line = Parse(arguments);
    ASSERT_TRUE(line.ok()) << line.status();
    EXPECT_EQ(line->command->name, "kv get");
    EXPECT_THAT(line->operands(), ElementsAre("k"));
    EXPECT_TRUE(line->Has("raw"));
    EXPECT_EQ(line->Duration("timeout")->count(), 3000);
  }
}

TEST(CommandLine, AFlagTakesAValueOnlyInTheCommandsThatSaySo) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{"cluster", "upgrade", "--hold"},
                                             {"cluster", "upgrade", "--hold", "--output", "json"},
                                             {"--hold", "cluster", "upgrade"},
                                             {"--hold", "5s", "snapshot"},
                                             {"snapshot", "--hold", "5s"}}) {
    const auto line = CommandLine::Parse(Commands(), arguments);
    ASSERT_TRUE(line.ok()) << line.status();
    EXPECT_TRUE(line->Has("hold"));
    EXPECT_EQ(line->Text("hold"), line->command->name == "snapshot" ? "5s" : "");
  }
}

TEST(CommandLine, TakesOperandsThatLookLikeFlagsBehindTwoDashes) {
  const auto line = Parse({"kv", "set", "--", "--raw", "-"});
  ASSERT_TRUE(line.ok()) << line.status();
  EXPECT_THAT(line->operands(), ElementsAre("--raw", "-"));
  EXPECT_THAT(Parse({"kv", "set", "k", "-"})->operands(), ElementsAre("k", "-"));
}

TEST(CommandLine, KeepsValuesWithEqualSignsAndEmptyOnes) {
  EXPECT_EQ(Parse({"kv", "set", "k", "v", "--file=a=b"})->Text("file"), "a=b");
  const auto empty = Parse({"kv", "set", "k", "", "--file", ""});
  EXPECT_TRUE(empty->Has("file"));
  EXPECT_EQ(empty->Operand(1), "");
}

TEST(CommandLine, GivesDefaultsForFlagsThatAreNotThere) {
  const auto line = Parse({"list"});
  ASSERT_TRUE(line.ok());
  EXPECT_FALSE(line->Has("limit"));
  EXPECT_EQ(*line->Number("limit", 1, 10), 7u);
  EXPECT_EQ(line->Duration("timeout")->count(), 10000);
}

TEST(CommandLine, SaysWhatIsWrongAndWhereToLook) {
  EXPECT_THAT(ErrorOf({"nothing"}), HasSubstr("unknown command 'nothing'; see tool --help"));
  EXPECT_THAT(ErrorOf({"kv"}), HasSubstr("see tool kv --help"));
  EXPECT_THAT(ErrorOf({"kv", "get"}), HasSubstr("takes the operands KEY [MORE], not 0"));
  EXPECT_THAT(ErrorOf({"kv", "get", "a", "b", "c"}), HasSubstr("not 3"));
  EXPECT_THAT(ErrorOf({"list", "a"}), HasSubstr("takes no operands"));
  EXPECT_THAT(ErrorOf({"kv", "get", "k", "--no"}), HasSubstr("--no; see tool kv get --help"));
  EXPECT_THAT(ErrorOf({"kv", "get", "k", "--limit", "1"}), HasSubstr("'kv get' has no flag"));
  EXPECT_THAT(ErrorOf({"list", "--limit"}), HasSubstr("takes a value: --limit COUNT"));
  EXPECT_THAT(ErrorOf({"kv", "get", "k", "--raw=1"}), HasSubstr("takes no value"));
  EXPECT_THAT(ErrorOf({"kv", "get", "k", "-r"}), HasSubstr("two dashes"));
}

TEST(CommandLine, RefusesNumbersAndTimesOutOfBounds) {
  for (const char* limit : {"0", "11", "-1", "x", "", "1.5"}) {
    EXPECT_FALSE(Parse({"list", "--limit", limit})->Number("limit", 1, 10).ok()) << limit;
  }
  for (const char* time : {"0s", "-1s", "25h", "10", "", "inf"}) {
    EXPECT_FALSE(Parse({"list", "--timeout", time})->Duration("timeout").ok()) << time;
  }
}

TEST(CommandLine, TakesHelpInsteadOfOperands) {
  const auto line = Parse({"kv", "set", "--help"});
  ASSERT_TRUE(line.ok()) << line.status();
  EXPECT_TRUE(line->help);
  EXPECT_EQ(line->topic, "kv set");
  EXPECT_EQ(Parse({"kv", "-h"})->topic, "kv");
  EXPECT_TRUE(Parse({})->help);
}

TEST(CommandHelp, ShowsEveryCommandAndFlagWithItsSentence) {
  const std::string all = HelpText(Commands(), "");
  for (const CommandRow& command : Commands().commands) {
    EXPECT_THAT(all, HasSubstr(command.name));
    const std::string own = HelpText(Commands(), command.name);
    EXPECT_THAT(own, HasSubstr(command.sentence));
    for (const FlagRow& flag : command.flags) {
      EXPECT_THAT(own, HasSubstr("--" + flag.name));
      EXPECT_THAT(own, HasSubstr(flag.sentence));
    }
  }
  EXPECT_EQ(HelpText(Commands(), "kv").find("range"), std::string::npos);
}

TEST(CommandTable, GivesEachFlagAndCommandASentenceThatEnds) {
  std::vector<FlagRow> flags = Commands().flags;
  for (const CommandRow& command : Commands().commands) {
    EXPECT_EQ(command.sentence.back(), '.') << command.name;
    flags.insert(flags.end(), command.flags.begin(), command.flags.end());
  }
  for (const FlagRow& flag : flags) EXPECT_EQ(flag.sentence.back(), '.') << flag.name;
}

// A flag may stand before the command, where the parser can only guess which one is meant.
TEST(CommandTable, NeverUsesOneNameForASwitchAndAFlagWithValue) {
  std::map<std::string, bool> takes_value;
  for (const CommandRow& command : Commands().commands) {
    for (const FlagRow& flag : command.flags) {
      if (flag.name == "hold") continue;  // This is the one exception, which has its own test.
      const auto known = takes_value.emplace(flag.name, !flag.value.empty()).first;
      EXPECT_EQ(known->second, !flag.value.empty()) << flag.name;
    }
  }
}

// Returns the command with its prefix and operands, or the error.
std::string MeaningOf(const std::string& typed) {
  const auto line = CommandLine::Parse(Commands(), absl::StrSplit(typed, ' '));
  if (!line.ok()) return std::string(line.status().message());
  if (line->help) return "help: " + line->topic;
  return line->topic + "|" + line->Text("prefix") + "|" + absl::StrJoin(line->operands(), " ");
}

TEST(CommandTable, UnderstandsWhatUsersOfEtcdType) {
  for (const auto& [typed, meaning] : std::map<std::string, std::string>{
           {"put k v", "kv set||k v"},
           {"get help", "kv get||help"},
           {"get a z", "kv scan||a z"},
           {"get k --prefix --keys-only", "kv scan|k|"},
           {"get --prefix k", "kv scan|k|"},
           {"del k --prefix", "kv del|k|"},
           {"kv scan k --prefix --keys-only",
            "flag --prefix takes a value, but another flag follows it: write --prefix=PREFIX"},
           {"kv scan --prefix=--keys-only", "kv scan|--keys-only|"},
           {"lease grant 60", "client-lease grant||60"},
           {"lease transfer 1 2", "lease transfer||1 2"},
           {"lock k -- ls -l --help", "lock||k ls -l --help"},
           {"user list", "user ls||"},
           {"help", "help: "},
           {"help put", "help: kv set"},
           {"member help", "help: member"}}) {
    EXPECT_EQ(MeaningOf(typed), meaning);
  }
}

TEST(CommandTable, SuggestsWhatWasMeant) {
  for (const auto& [typed, advice] :
       std::map<std::string, std::string>{{"kv gte k", "'kv gte'; did you mean `rasputin kv get`?"},
                                          {"colection ls", "`rasputin collection ls`"},
                                          {"GET k", "`rasputin get`"},
                                          {"drain 3", "`rasputin store drain`"},
                                          {"kv zzzz", "see rasputin kv --help"},
                                          {"member remove 3", "store decommission"},
                                          {"kv scan --revrse", "did you mean --reverse?"},
                                          {"get k -w json", "--output json"},
                                          {"get k --limit 1", "has no flag --limit"}}) {
    EXPECT_THAT(MeaningOf(typed), HasSubstr(advice));
  }
}

TEST(CommandTable, HasExamplesThatParseAndAliasesThatHideNoCommand) {
  for (const auto* examples : {&Commands().first_steps, &Commands().examples}) {
    for (const std::string& example : *examples) {
      const std::string typed = example.substr(0, example.find(" >"));
      EXPECT_TRUE(CommandLine::Parse(Commands(), absl::StrSplit(typed, ' ')).ok()) << example;
    }
  }
  for (const AliasRow& alias : Commands().aliases) {
    const NamedCommand named = FindCommand(Commands(), absl::StrSplit(alias.name, ' '));
    ASSERT_EQ(named.alias, &alias) << alias.name;
    EXPECT_EQ(named.command->name, alias.command);
  }
}

TEST(CommandLine, ReadsSizesOnlyWhereBytesAreMeant) {
  const auto line =
      CommandLine::Parse(Commands(), {"collection", "create", "c", "--quota-bytes=10GiB",
                                      "--retention-bytes=1GB", "--partitions=1KiB"});
  EXPECT_EQ(*line->Number("quota-bytes", 0, UINT64_MAX), uint64_t{10} << 30);
  EXPECT_THAT(line->Number("retention-bytes", 0, UINT64_MAX).status().ToString(),
              HasSubstr("for powers of 1,024"));
  EXPECT_FALSE(line->Number("partitions", 0, UINT64_MAX).ok());
}

TEST(WordCompletion, OffersCommandsFlagsAndChoices) {
  for (const auto& [typed, lines] :
       std::map<std::string, std::string>{{"--timeout 1s kv c", "cas\ncount\ncopy\n"},
                                          {"help cluster i", "init\n"},
                                          {"kv ls --rev", "--reverse\n"},
                                          {"get k --output ", "table\njson\n"},
                                          {"bench --operations=set,g", "--operations=set,get\n"},
                                          {"range replicas 7 re", "remove\nreplace\n"},
                                          {"lock k -- --", ""}}) {
    EXPECT_EQ(CompleteWord(Commands(), absl::StrSplit(typed, ' ')).Lines(), lines) << typed;
  }
}

TEST(WordCompletion, LeavesNamesToTheClusterAndDropsThoseThatAShellWouldRun) {
  WordCompletion completion =
      CompleteWord(Commands(), {"--endpoints", "a:1", "store", "drain", ""});
  ASSERT_NE(completion.values, nullptr);
  EXPECT_EQ(completion.values->source, ValueSource::kStores);
  EXPECT_THAT(completion.common_flags, ElementsAre("--endpoints=a:1"));
  completion.choices = {"1", "$(date)", "a\nb"};
  EXPECT_EQ(completion.Lines(), "1\n");
}

}  // namespace
}  // namespace rasputin::client
