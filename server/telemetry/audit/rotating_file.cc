// See rotating_file.h.

#include "server/telemetry/audit/rotating_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::server {

namespace {

constexpr int kOldFiles = 3;

absl::Status Failure(const std::string& path, int error = errno) {
  return absl::UnavailableError(absl::StrCat(path, ": ", strerror(error)));
}

absl::Status Rotate(const std::string& path) {
  const auto name = [&path](int age) { return age == 0 ? path : absl::StrCat(path, ".", age); };
  // Only the files before the first gap move, so repeating a failed rotation loses no more files.
  int gap = 1;
  while (gap < kOldFiles && access(name(gap).c_str(), F_OK) == 0) ++gap;
  for (int age = gap; age > 0; --age) {
    if (rename(name(age - 1).c_str(), name(age).c_str()) != 0) return Failure(path);
  }
  return absl::OkStatus();
}

absl::Status AppendTo(int fd, const std::string& path, absl::string_view lines) {
  const off_t size = lseek(fd, 0, SEEK_END);
  char last = '\n';
  if (size < 0 || (size > 0 && pread(fd, &last, 1, size - 1) < 0)) return Failure(path);
  // A crash may have left half a line, which must not spoil the next one.
  int error = api::WriteFully(fd, last == '\n' ? "" : "\n");
  if (error == 0) error = api::WriteFully(fd, lines);
  if (error == 0 && fdatasync(fd) != 0) error = errno;
  if (error == 0 && size == 0) error = api::SyncFolderOf(path);
  if (error == 0) return absl::OkStatus();
  return Failure(path, ftruncate(fd, size) == 0 ? error : errno);
}

}  // namespace

absl::Status AppendRotating(const std::string& path, uint64_t file_bytes_max,
                            absl::string_view lines) {
  struct stat about;
  if (stat(path.c_str(), &about) == 0 && about.st_size > 0 &&
      about.st_size + lines.size() >= file_bytes_max) {
    if (absl::Status status = Rotate(path); !status.ok()) return status;
  }
  const int fd = open(path.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return Failure(path);
  absl::Status status = AppendTo(fd, path, lines);
  close(fd);
  return status;
}

}  // namespace rasputin::server
