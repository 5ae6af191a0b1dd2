// See file_error.h.

#include "client/cli/storage/file_error.h"

#include <cerrno>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "api/text/reason.h"

namespace rasputin::client::storage {

absl::Status FileError(absl::string_view verb, const std::string& path) {
  const int error = errno;
  const bool full = error == ENOSPC || error == EDQUOT || error == EFBIG;
  absl::Status status = absl::FailedPreconditionError(
      absl::StrCat("cannot ", verb, " ", absl::Utf8SafeCEscape(path), ": ",
                   std::generic_category().message(error),
                   full ? "; make room, and run the command again"
                        : "; check the path, its permissions and its disk"));
  return full ? api::Because(api::Reason::kNoRoom, status) : status;
}

absl::Status SyncFolder(const std::string& path) {
  errno = api::SyncFolder(path);
  return errno == 0 || errno == EINVAL ? absl::OkStatus() : FileError("write", path);
}

}  // namespace rasputin::client::storage
