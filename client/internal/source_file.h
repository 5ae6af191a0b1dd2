// Reads an open file up to its initial length, and fails if those bytes change meanwhile.
//
// A change shows in the file's size or times. Pipes, devices and files without a size are just read
// to their end. Errors do not name the file. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_SOURCE_FILE_H_
#define RASPUTIN_CLIENT_INTERNAL_SOURCE_FILE_H_

#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::client {

class SourceFile {
 public:
  // Begins at the present position of `fd`, which must stay open.
  explicit SourceFile(int fd);

  // Returns how many bytes a regular file or a disk had left at first, or else 0. The small files
  // of /proc and /sys give other numbers than they have.
  uint64_t size() const { return size_; }
  // Returns whether it is a regular file that had no byte at all, also before its position.
  bool is_empty() const { return S_ISREG(first_.st_mode) && first_.st_size == 0; }
  uint64_t bytes_read() const { return bytes_read_; }
  // Returns a short text that differs for another file, and after any change of this one.
  std::string Identity() const;

  // Works like Objects::Source. A change other than growth gives FAILED_PRECONDITION.
  absl::StatusOr<size_t> Read(char* buffer, size_t size);
  // Goes back to the first byte, if the size is known.
  absl::Status Rewind();
  // Undoes the reads after a put that has stored nothing, or else marks the file as spent [L-27].
  void GiveBack();
  // Returns FAILED_PRECONDITION if the open file has that mark, perhaps from another process.
  absl::Status CheckNotSpent() const;

 private:
  absl::Status CheckUnchanged(bool at_end) const;
  absl::StatusOr<uint32_t> ChecksumAgain() const;

  const int fd_;
  struct stat first_ = {};
  off_t start_ = -1;  // It is negative if the file cannot seek.
  uint64_t size_ = 0;
  uint64_t bytes_read_ = 0;
  uint32_t crc_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_SOURCE_FILE_H_
