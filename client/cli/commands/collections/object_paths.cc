// See object_paths.h.

#include "client/cli/commands/collections/object_paths.h"

#include <map>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

bool IsOwnName(absl::string_view part) { return !part.empty() && part != "." && part != ".."; }

}  // namespace

bool IsDraftName(absl::string_view part) {
  return absl::StartsWith(part, kDraftPrefix) && absl::EndsWith(part, kDraftSuffix);
}

std::string LastPart(absl::string_view path) {
  path = path.substr(0, path.find_last_not_of('/') + 1);
  return std::string(path.substr(path.rfind('/') + 1));
}

std::string AsFolder(absl::string_view name) {
  return absl::StrCat(name, name.empty() || name.back() == '/' ? "" : "/");
}

bool SpellsFolder(absl::string_view path) {
  return absl::EndsWith(path, "/") || !IsOwnName(LastPart(path));
}

std::string PlaceOfFolder(absl::string_view source, absl::string_view target, bool is_only_source) {
  const bool keeps_name = !is_only_source || (SpellsFolder(target) && !SpellsFolder(source));
  return keeps_name ? AsFolder(LastPart(source)) : "";
}

absl::Status CheckSourcesDiffer(const std::vector<std::string>& sources) {
  if (sources.size() == 1) return absl::OkStatus();
  std::map<std::string, const std::string*> seen;
  for (const std::string& source : sources) {
    const auto [first, is_new] = seen.emplace(LastPart(source), &source);
    if (!IsOwnName(first->first)) {
      return absl::InvalidArgumentError(
          absl::StrCat("'", Show(source, /*hex=*/false),
                       "' has no name of its own: copy it with a command of its own"));
    }
    if (is_new) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "'", Show(*first->second, /*hex=*/false), "' and '", Show(source, /*hex=*/false),
        "' would replace each other: copy them to different folders"));
  }
  return absl::OkStatus();
}

absl::Status CheckStaysWithin(absl::string_view path) {
  if (path.empty()) return absl::OkStatus();
  for (const absl::string_view part : absl::StrSplit(absl::StripSuffix(path, "/"), '/')) {
    const char* flaw = nullptr;
    if (part == "..") flaw = "has the part '..'";
    if (part == ".") flaw = "has the part '.'";
    if (part.empty()) flaw = "has a slash at its beginning, or two in a row";
    if (part.find('\0') != absl::string_view::npos) flaw = "has a zero byte";
    if (IsDraftName(part)) flaw = "is that of an unfinished download";
    if (flaw == nullptr) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("its name ", flaw, "; get it alone, and name a FILE for it"));
  }
  return absl::OkStatus();
}

bool FilesInTheWay::Admit(const std::string& path) {
  while (!files_.empty() && !absl::StartsWith(path, files_.back())) files_.pop_back();
  if (!files_.empty() && path[files_.back().size()] == '/') return false;
  if (!path.empty() && path.back() != '/') files_.push_back(path);
  return true;
}

}  // namespace rasputin::client
