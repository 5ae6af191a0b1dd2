// See dashes.h.

#include "client/cli/syntax/dashes.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace rasputin::client {
namespace {

// These operands and flags can be a standard stream.
constexpr std::pair<const char*, const char*> kStreamPlaces[] = {
    {"kv set", "--file"},           {"kv cas", "--file"},   {"txn", "--file"},
    {"kv import", "FILE"},          {"object put", "FILE"}, {"object get", "FILE"},
    {"token create", "--out"},      {"bench", "--result"},  {"etcd import", "--password-file"},
    {"credential create", "--out"},
};

bool IsPathPlaceholder(const std::string& word) {
  return word == "PATH" || word == "FILE" || word == "FOLDER" || word == "CERTIFICATE";
}

absl::Status CheckDashAt(const CommandLine& line, const std::string& place) {
  const auto is_it = [&](const auto& one) {
    return line.command->name == one.first && place == one.second;
  };
  if (std::any_of(std::begin(kStreamPlaces), std::end(kStreamPlaces), is_it))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("'-' means standard input or output, which ", place, " of '", line.command->name,
                   "' cannot be: give a path, such as ./- for that very name"));
}

}  // namespace

absl::Status CheckDashes(const CommandTable& table, const CommandLine& line) {
  absl::Status status;
  const std::vector<std::string> names = absl::StrSplit(
      absl::StrReplaceAll(line.command->operands, {{"[", ""}, {"]", ""}, {"...", ""}}), ' ');
  for (size_t i = 0; i < line.operands().size(); ++i) {
    const std::string& name = names[std::min(i, names.size() - 1)];
    if (line.Operand(i) == "-" && IsPathPlaceholder(name)) status.Update(CheckDashAt(line, name));
  }
  for (const std::vector<FlagRow>* flags : {&table.flags, &line.command->flags}) {
    for (const FlagRow& flag : *flags) {
      if (line.Text(flag.name) == "-" && IsPathPlaceholder(flag.value))
        status.Update(CheckDashAt(line, "--" + flag.name));
    }
  }
  return status;
}

}  // namespace rasputin::client
