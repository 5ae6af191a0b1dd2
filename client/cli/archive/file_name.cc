// See file_name.h.

#include "client/cli/archive/file_name.h"

#include <algorithm>
#include <array>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/cli/archive/codec.h"

namespace rasputin::client::backup {
namespace {

constexpr std::array<absl::string_view, 6> kKindNames = {"",      "base",    "journal",
                                                         "piece", "retired", "reader"};
constexpr size_t kUniqueBytes = 10;

bool HasVersion(FileName::Kind kind) {
  return kind == FileName::Kind::kPiece || kind == FileName::Kind::kReader;
}

}  // namespace

std::optional<FileName> FileName::Parse(absl::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(name, absl::ByAnyChar("-."));
  FileName file;
  if (parts.size() < 2 || !absl::SimpleAtoi(parts[0], &file.epoch)) return std::nullopt;
  if (name == absl::StrCat(file.epoch, ".rows") || name == absl::StrCat(file.epoch, ".changes"))
    return FileName();
  const auto kind = std::find(kKindNames.begin() + 1, kKindNames.end(), parts[1]);
  if (kind == kKindNames.end()) return std::nullopt;
  file.kind = static_cast<Kind>(kind - kKindNames.begin());
  uint64_t index = 0;
  if (parts.size() != (HasVersion(file.kind) ? 6 : 4) ||
      parts[parts.size() - 2].size() != 2 * kUniqueBytes ||
      !absl::SimpleAtoi(parts.back(), &index)) {
    return std::nullopt;
  }
  if (!HasVersion(file.kind)) return file;
  if (absl::SimpleAtoi(parts[2], &file.number) && absl::SimpleAtoi(parts[3], &file.version))
    return file;
  return std::nullopt;
}

std::string FileName::NewRun() const {
  return absl::StrCat(epoch, "-", kKindNames[static_cast<size_t>(kind)], "-",
                      HasVersion(kind) ? absl::StrCat(number, "-", version, "-") : "",
                      absl::BytesToHexString(RandomBytes(kUniqueBytes)));
}

std::string FileOfRun(const std::string& run, uint64_t index) {
  return absl::StrCat(run, ".", index);
}

uint64_t EpochOfRun(const std::string& run) {
  return FileName::Parse(FileOfRun(run, 0)).value_or(FileName()).epoch;
}

}  // namespace rasputin::client::backup
