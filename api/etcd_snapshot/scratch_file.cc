// See scratch_file.h.

#include "api/etcd_snapshot/scratch_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "api/etcd_snapshot/read_fully.h"

namespace rasputin::api::etcd {

UnlinkedFile::~UnlinkedFile() {
  if (descriptor_ >= 0) close(descriptor_);
}

absl::Status UnlinkedFile::Create() {
#ifdef O_TMPFILE
  descriptor_ = open(folder_.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (descriptor_ >= 0) return absl::OkStatus();
#endif
  // Not every file system can create a file without a name.
  std::string path = folder_ + "/.scratch.XXXXXX";
  descriptor_ = mkostemp(path.data(), O_CLOEXEC);
  if (descriptor_ < 0) return Failure("create", errno);
  unlink(path.c_str());
  return absl::OkStatus();
}

absl::Status UnlinkedFile::Append(absl::string_view bytes) {
  if (descriptor_ < 0) {
    if (absl::Status status = Create(); !status.ok()) return status;
  }
  if (const int error = WriteFully(descriptor_, bytes); error != 0) return Failure("write", error);
  size_ += bytes.size();
  return absl::OkStatus();
}

absl::Status UnlinkedFile::ReadAt(uint64_t offset, uint64_t bytes, char* into) {
  const int error = ReadFully(descriptor_, offset, bytes, into);
  return error == 0 ? absl::OkStatus() : Failure("read", error);
}

absl::Status UnlinkedFile::Failure(absl::string_view verb, int error) const {
  return absl::FailedPreconditionError(
      absl::StrCat("cannot ", verb, " a temporary file in ", absl::Utf8SafeCEscape(folder_), ": ",
                   std::generic_category().message(error), "; ", advice_));
}

}  // namespace rasputin::api::etcd
