// An open file of an import or an export, whose errors name it and say what to do.
//
// Errors have the code FAILED_PRECONDITION. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_LOCAL_FILE_H_
#define RASPUTIN_CLIENT_CLI_ETCD_LOCAL_FILE_H_

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::etcd {

class LocalFile {
 public:
  // `remark` ends the message of each error.
  explicit LocalFile(std::string path, const char* remark = "")
      : path_(std::move(path)), remark_(remark) {}
  ~LocalFile();
  LocalFile(const LocalFile&) = delete;
  LocalFile& operator=(const LocalFile&) = delete;

  // Takes the flags of open(2). A new file is private, and no link is followed for writing.
  absl::Status Open(int flags);
  absl::Status Write(absl::string_view bytes);
  absl::Status SyncAndClose();
  absl::Status Error(const char* verb) const;  // It describes the present `errno`.

  int descriptor() const { return descriptor_; }  // This is negative while the file is closed.
  const std::string& path() const { return path_; }

 private:
  const std::string path_;
  const char* const remark_;
  int descriptor_ = -1;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_LOCAL_FILE_H_
