// An open file or folder of a backup, whose errors name it and say what to do.
//
// Errors have the code FAILED_PRECONDITION. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_FILE_H_
#define RASPUTIN_CLIENT_BACKUP_FILE_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::backup {

// Describes the present `errno`. `verb` is "read", for example.
absl::Status FileError(absl::string_view verb, const std::string& path);
// Returns DATA_LOSS. `fault` continues the sentence "the file ...".
absl::Status DamageError(const std::string& path, absl::string_view fault);
// Continues a CRC-32.
uint32_t Checksum(uint32_t before, absl::string_view bytes);

class File {
 public:
  explicit File(std::string path) : path_(std::move(path)) {}
  ~File();
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  // Takes the flags of open(2). A new file is private, and no link is followed for writing.
  absl::Status Open(int flags);
  // Returns fewer bytes only at the end of the file.
  absl::StatusOr<std::string> Read(uint64_t bytes);
  absl::Status Write(absl::string_view bytes);
  absl::Status SyncAndClose();

  int descriptor() const { return descriptor_; }  // This is negative while the file is closed.
  const std::string& path() const { return path_; }

 private:
  const std::string path_;
  int descriptor_ = -1;
};

// Makes the names in a folder durable.
absl::Status SyncFolder(const std::string& path);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_FILE_H_
