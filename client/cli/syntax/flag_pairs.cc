// See flag_pairs.h.

#include "client/cli/syntax/flag_pairs.h"

#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

struct FlagPair {
  const char* command;
  const char* flag;
  const char* other;
  const char* instead = "";  // This flag does as well as `other`.
};

constexpr FlagPair kNeededFlags[] = {
    {"backup", "mark-interval", "follow", "window"},
    {"bench", "etcd-certs-dir", "etcd"},
    {"kv del", "dry-run", "prefix"},
    {"kv del", "yes", "prefix"},
    {"object rm", "all", "recursive"},
    {"object rm", "yes", "recursive"},
    {"subscribe", "at-most-once", "name"},
};

constexpr FlagPair kExcludedFlags[] = {
    {"certs refuse", "note", "undo"},
    {"etcd import", "password", "password-file"},
    {"kv del", "raw", "prefix"},
    {"kv import", "keep-expiry", "without-expiry"},
    {"kv import", "skip-leased", "with-leased-keys"},
    {"restore", "revision-min", "only-rights"},
    {"subscribe", "after", "after-version"},
    {"subscribe", "after", "name"},
    {"subscribe", "after-version", "name"},
};

}  // namespace

absl::Status CheckFlagPairs(const CommandLine& line) {
  const auto applies = [&line](const FlagPair& pair) {
    return line.command->name == pair.command && line.Has(pair.flag);
  };
  for (const FlagPair& pair : kNeededFlags) {
    if (!applies(pair) || line.Has(pair.other) || line.Has(pair.instead)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--", pair.flag, " belongs to --", pair.other, ": add that, or leave it out"));
  }
  for (const FlagPair& pair : kExcludedFlags) {
    if (!applies(pair) || !line.Has(pair.other)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("leave out --", pair.flag, " or --", pair.other));
  }
  if (line.Has("raw") && line.Text("output") == "json")
    return absl::InvalidArgumentError("leave out --raw or --output json");
  return absl::OkStatus();
}

}  // namespace rasputin::client
