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

namespace rasputin::server {
namespace {

constexpr size_t kEvidenceListedMax = 10;
// Evidence leaves a fifth of the disk free, but not more than this.
constexpr uintmax_t kFreeBesideEvidenceBytes = uintmax_t{8} << 30;

}  // namespace

bool EvidenceFolder::Keep(const range::Halt& halt, absl::string_view rows, bool first, bool last) {
  const std::string whole =
      absl::StrCat(path_, "/range-", halt.range.value(), "-entry-", halt.index.value(), ".txt");
  const std::string partial = whole + ".partial";
  if (access(whole.c_str(), F_OK) == 0) return false;
  mkdir(path_.c_str(), 0700);
  const int file =
      open(partial.c_str(), O_WRONLY | O_CLOEXEC | (first ? O_CREAT | O_TRUNC : O_APPEND), 0600);
  std::error_code error;
  const std::filesystem::space_info disk = std::filesystem::space(path_, error);
  const bool kept =
      file >= 0 &&
      disk.available >= rows.size() + std::min(disk.capacity / 5, kFreeBesideEvidenceBytes) &&
      write(file, rows.data(), rows.size()) == static_cast<ssize_t>(rows.size()) &&
      fsync(file) == 0 && (!last || std::rename(partial.c_str(), whole.c_str()) == 0);
  if (file >= 0) close(file);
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
