// An open file of an import or an export, whose errors name it and say what to do.
//
// Errors have the code FAILED_PRECONDITION. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_LOCAL_FILE_H_
#define RASPUTIN_CLIENT_CLI_ETCD_LOCAL_FILE_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::etcd {

class LocalFile {
 public:
  explicit LocalFile(std::string path) : path_(std::move(path)) {}
  ~LocalFile();
  LocalFile(const LocalFile&) = delete;
  LocalFile& operator=(const LocalFile&) = delete;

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

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_LOCAL_FILE_H_
