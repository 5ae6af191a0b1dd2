// See input_file.h.

#include "api/etcd_snapshot/input_file.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/etcd_snapshot/read_fully.h"

namespace rasputin::api::etcd {

InputFile::~InputFile() {
  if (descriptor_ >= 0) close(descriptor_);
}

absl::Status InputFile::Open(int descriptor) {
  // Without O_NONBLOCK, a named pipe would hang the program.
  descriptor_ = descriptor >= 0 ? fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
                                : open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  struct stat found = {};
  if (descriptor_ < 0 || fstat(descriptor_, &found) != 0) return Failure("open", errno);
  if (S_ISDIR(found.st_mode)) {
    return Refusal("is a folder; name a snapshot, or member/snap/db in etcd's data folder");
  }
  if (!S_ISREG(found.st_mode)) {
    return Refusal("is a pipe or a device; store the snapshot in a regular file first");
  }
  size_ = static_cast<uint64_t>(found.st_size);
  written_at_ = found.st_mtim;
  return absl::OkStatus();
}

absl::Status InputFile::Read(uint64_t offset, uint64_t bytes, std::string* into) const {
  CHECK(offset <= size_ && bytes <= size_ - offset);
  into->resize(bytes);
  const int error = ReadFully(descriptor_, offset, bytes, into->data());
  return error == 0 ? absl::OkStatus() : Failure("read", error);
}

absl::Status InputFile::CheckUnchanged() const {
  struct stat found = {};
  if (fstat(descriptor_, &found) != 0) return Failure("read", errno);
  if (static_cast<uint64_t>(found.st_size) == size_ && found.st_mtim.tv_sec == written_at_.tv_sec &&
      found.st_mtim.tv_nsec == written_at_.tv_nsec) {
    return absl::OkStatus();
  }
  return Refusal(
      "has changed while it was read; stop the program that writes it, or use a file from "
      "`etcdctl snapshot save`");
}

absl::Status InputFile::Refusal(absl::string_view rest) const {
  return absl::FailedPreconditionError(
      absl::StrCat("the file ", absl::Utf8SafeCEscape(path_), " ", rest));
}

absl::Status InputFile::Damage(absl::string_view fault) const { return Loss("damaged", fault); }

absl::Status InputFile::Truncation(absl::string_view fault) const {
  return Loss("truncated", fault);
}

absl::Status InputFile::Loss(absl::string_view state, absl::string_view fault) const {
  // A file that is being written only looks damaged.
  if (absl::Status status = CheckUnchanged(); !status.ok()) return status;
  return absl::DataLossError(absl::StrCat("the file ", absl::Utf8SafeCEscape(path_), " is ", state,
                                          ": ", fault,
                                          "; use another copy of it, or save a new snapshot"));
}

absl::Status InputFile::Failure(absl::string_view verb, int error) const {
  return absl::FailedPreconditionError(absl::StrCat(
      "cannot ", verb, " ", absl::Utf8SafeCEscape(path_), ": ",
      std::generic_category().message(error), "; check the path, its permissions and its disk"));
}

}  // namespace rasputin::api::etcd
