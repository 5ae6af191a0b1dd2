// Goes through the whole table of commands with a dash in the place of each path.

#include "client/cli/syntax/dashes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "client/cli/syntax/command_table.h"

namespace rasputin::client {
namespace {

bool NamesPath(const std::string& placeholder) {
  return absl::StrContains(placeholder, "FILE") || absl::StrContains(placeholder, "PATH") ||
         absl::StrContains(placeholder, "FOLDER") || absl::StrContains(placeholder, "CERT");
}

bool PassesWithDash(const std::vector<std::string>& words) {
  const absl::Status status =
      CheckDashes(Commands(), CommandLine::Parse(Commands(), words).value());
  EXPECT_TRUE(status.ok() || absl::StrContains(status.message(), "./-")) << status;
  return status.ok();
}

TEST(Dashes, AreAStandardStreamOrRefusedWhereverAPathStands) {
  std::vector<std::string> streams;
  for (const CommandRow& command : Commands().commands) {
    if (command.name == "help") continue;
    std::vector<std::string> words = absl::StrSplit(command.name, ' ');
    const size_t first = words.size();
    for (const auto name : absl::StrSplit(command.operands, ' ', absl::SkipEmpty()))
      words.emplace_back(name);
    for (size_t i = first; i < words.size(); ++i) {
      std::vector<std::string> dashed = words;
      dashed[i] = "-";
      const bool passes = PassesWithDash(dashed);
      EXPECT_TRUE(passes || NamesPath(words[i])) << command.name << " " << words[i];
      if (passes && NamesPath(words[i])) streams.push_back(command.name);
    }
    for (const std::vector<FlagRow>* flags : {&Commands().flags, &command.flags}) {
      for (const FlagRow& flag : *flags) {
        if (!NamesPath(flag.value)) continue;
        std::vector<std::string> dashed = words;
        dashed.push_back("--" + flag.name + "=-");
        if (PassesWithDash(dashed)) streams.push_back(command.name + " --" + flag.name);
      }
    }
  }
  EXPECT_THAT(streams, testing::UnorderedElementsAre(
                           "kv set --file", "kv cas --file", "kv import", "txn --file",
                           "object put", "object get", "etcd import --password-file",
                           "token create --out", "credential create --out", "bench --result"));
}

}  // namespace
}  // namespace rasputin::client
