// See evidence_folder.h.

#include "server/os/disk/evidence_folder.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::server {
namespace {

constexpr size_t kEvidenceListedMax = 10;
// Evidence leaves a fifth of the disk free, but not more than this. The new copy of the range needs
// that room, and a range of 8 GiB may grow to twice its size and have history too.
constexpr uintmax_t kFreeBesideEvidenceBytes = uintmax_t{32} << 30;

}  // namespace

bool EvidenceFolder::Keep(const range::Halt& halt, absl::string_view rows, bool first, bool last) {
  const std::string whole =
      absl::StrCat(path_, "/range-", halt.range.value(), "-entry-", halt.index.value(), ".txt");
  const std::string partial = whole + ".partial";
  if (access(whole.c_str(), F_OK) == 0) return false;
  mkdir(path_.c_str(), 0700);
  std::error_code error;
  const std::filesystem::space_info disk = std::filesystem::space(path_, error);
  const bool fits =
      disk.available >= rows.size() + std::min(disk.capacity / 5, kFreeBesideEvidenceBytes);
  const int flags = first ? O_CREAT | O_TRUNC : O_APPEND;
  // The file is made even if no rows fit, because the warning names it.
  const bool written = api::WriteAndSyncFile(partial, flags, fits ? rows : "") == 0;
  const bool kept = fits && written && (!last || std::rename(partial.c_str(), whole.c_str()) == 0);
  LOG_IF(WARNING, !kept) << "The file " << partial
                         << " lacks rows, because the disk is nearly full or "
                         << "fails. The replica is replaced all the same. event=evidence-partial";
  return kept;
}

std::vector<std::string> EvidenceFolder::List() const {
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator file(path_, error), end; file != end;
       file.increment(error)) {
    paths.push_back(file->path());
  }
  std::sort(paths.begin(), paths.end());
  paths.resize(std::min(paths.size(), kEvidenceListedMax));
  return paths;
}

}  // namespace rasputin::server
