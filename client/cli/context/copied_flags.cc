// See copied_flags.h.

#include "client/cli/context/copied_flags.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace rasputin::client {

std::string ShellWord(const std::string& text) {
  const auto is_plain = [](char one) {
    return absl::ascii_isalnum(static_cast<unsigned char>(one)) || absl::StrContains("-_.,:/", one);
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), is_plain)) return text;
  return absl::StrCat("'", absl::StrReplaceAll(text, {{"'", "'\\''"}}), "'");
}

std::string FlagsToCopy(const CommandLine& line) {
  std::string flags;
  for (const char* flag : {"endpoints", "cluster-id", "secret-file", "certs-dir", "token-file"}) {
    if (line.Has(flag)) absl::StrAppend(&flags, " --", flag, " ", ShellWord(line.Text(flag)));
  }
  return flags;
}

}  // namespace rasputin::client
