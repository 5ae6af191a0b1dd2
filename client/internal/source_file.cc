// See source_file.h.

#include "client/internal/source_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

// The mark of a spent file is its signal for O_ASYNC, set to the one that is the default anyway.
// That belongs to the open file. So unlike an inode, it does not hit a named pipe that is opened
// anew for another writer.
constexpr int kSpentMark = SIGIO;

absl::Status UnreadableFile() {
  return InvalidRequestError(
      absl::StrCat("the file cannot be read: ", std::generic_category().message(errno)));
}

absl::Status ChangedFile() {
  return UnmetConditionError(
      "the file has changed while it was read, and nothing was stored: put it again when its "
      "writer has finished, or put a copy");
}

bool SameInstant(const timespec& a, const timespec& b) {
  return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

}  // namespace

SourceFile::SourceFile(int fd) : fd_(fd) {
  if (fstat(fd_, &first_) != 0 || !(S_ISREG(first_.st_mode) || S_ISBLK(first_.st_mode))) return;
  start_ = lseek(fd_, 0, SEEK_CUR);
  off_t end = first_.st_size;
  if (S_ISBLK(first_.st_mode)) {
    end = lseek(fd_, 0, SEEK_END);
    lseek(fd_, start_, SEEK_SET);
  }
  if (start_ >= 0 && start_ < end) size_ = static_cast<uint64_t>(end - start_);
}

std::string SourceFile::Identity() const {
  return absl::StrCat(first_.st_ino, " ", start_, " ", first_.st_mtim.tv_sec, ".",
                      first_.st_mtim.tv_nsec, " ", first_.st_ctim.tv_sec, ".",
                      first_.st_ctim.tv_nsec);
}

absl::StatusOr<size_t> SourceFile::Read(char* buffer, size_t size) {
  const bool is_watched = S_ISREG(first_.st_mode) && size_ != 0;
  if (is_watched) size = std::min<uint64_t>(size, size_ - bytes_read_);
  ssize_t count = read(fd_, buffer, size);
  while (count < 0 && errno == EINTR) count = read(fd_, buffer, size);
  if (count < 0) return UnreadableFile();
  const auto got = static_cast<size_t>(count);
  bytes_read_ += got;
  if (!is_watched) return got;
  crc_ = api::Crc32c({buffer, got}, crc_);
  if (absl::Status status = CheckUnchanged(got == 0); !status.ok()) return status;
  return got;
}

absl::Status SourceFile::Rewind() {
  bytes_read_ = 0;
  crc_ = 0;
  return lseek(fd_, start_, SEEK_SET) < 0 ? UnreadableFile() : absl::OkStatus();
}

void SourceFile::GiveBack() {
  if (start_ >= 0 ? Rewind().ok() : bytes_read_ == 0) return;
  // The shell keeps a terminal open, and its user can type again.
  if (isatty(fd_) == 0 && fcntl(fd_, F_GETSIG) == 0) fcntl(fd_, F_SETSIG, kSpentMark);
}

absl::Status SourceFile::CheckNotSpent() const {
  if (fcntl(fd_, F_GETSIG) != kSpentMark) return absl::OkStatus();
  return UnmetConditionError(
      "an earlier put has used a part of this source, which cannot seek: produce its bytes anew");
}

absl::Status SourceFile::CheckUnchanged(bool at_end) const {
  struct stat now = {};
  if (fstat(fd_, &now) != 0) return UnreadableFile();
  if (now.st_size < first_.st_size) return ChangedFile();
  const bool was_written =
      now.st_size > first_.st_size || !SameInstant(now.st_mtim, first_.st_mtim);
  if (!at_end || (!was_written && SameInstant(now.st_ctim, first_.st_ctim)))
    return absl::OkStatus();
  // The file may only have grown or been renamed. It may also have been written anew, and `cp -p`
  // then sets the time back.
  const absl::StatusOr<uint32_t> crc = ChecksumAgain();
  if (!crc.ok()) return crc.status();
  // An append changes the time before the size.
  if (fstat(fd_, &now) != 0) return UnreadableFile();
  const bool has_grown = now.st_size > first_.st_size;
  return *crc == crc_ && (has_grown || !was_written) ? absl::OkStatus() : ChangedFile();
}

absl::StatusOr<uint32_t> SourceFile::ChecksumAgain() const {
  std::string buffer(1 << 20, '\0');
  uint32_t crc = 0;
  for (off_t offset = start_; offset < first_.st_size;) {
    const size_t wanted = std::min(buffer.size(), static_cast<size_t>(first_.st_size - offset));
    const ssize_t count = pread(fd_, buffer.data(), wanted, offset);
    if (count < 0) return UnreadableFile();
    if (count == 0) break;
    crc = api::Crc32c({buffer.data(), static_cast<size_t>(count)}, crc);
    offset += count;
  }
  return crc;
}

}  // namespace rasputin::client
