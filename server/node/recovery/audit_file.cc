// Appending with a sync; see audit_file.h.

#include "server/node/recovery/audit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "api/base/files/durable_file.h"

namespace rasputin::server {

AuditFile::AuditFile(const std::string& directory)
    : directory_(directory), path_(absl::StrCat(directory, "/", kAuditFileName)) {}

absl::Status AuditFile::Append(int64_t wall_us, absl::string_view text) const {
  std::string line = absl::StrCat(
      absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMicros(wall_us), absl::UTCTimeZone()),
      " ", text);
  std::replace_if(
      line.begin(), line.end(), [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  line += '\n';
  const int fd = open(path_.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  // A crash may have left half a line, which must not spoil this one.
  char last = '\0';
  const off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
  if (size > 0 && (pread(fd, &last, 1, size - 1) != 1 || last != '\n')) line.insert(0, "\n");
  int error = fd < 0 ? errno : api::WriteSyncAndClose(fd, line);
  if (error == 0) error = api::SyncFolder(directory_);
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(path_, " cannot be written: ", strerror(error)));
}

std::vector<std::string> AuditFile::Lines() const {
  std::vector<std::string> lines;
  std::ifstream file(path_);
  for (std::string line; std::getline(file, line);) {
    // A power cut leaves zeros where a part of the line was not written.
    for (size_t at = line.find('\0'); at != std::string::npos; at = line.find('\0', at)) {
      line.replace(at, line.find_first_not_of('\0', at) - at, "[...]");
    }
    lines.push_back(line);
  }
  return lines;
}

bool AuditFile::RecoveryUnfinished() const {
  bool open = false;
  for (const std::string& line : Lines()) {
    if (absl::StrContains(line, kRecoveryBegun)) open = true;
    if (absl::StrContains(line, kRecoveryFinished)) open = false;
  }
  return open;
}

}  // namespace rasputin::server
