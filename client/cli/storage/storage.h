// A place for the files of backups: a folder, or a prefix in a bucket of S3.
//
// Files are written whole, and have at most 64 MiB. The class knows nothing of their content. A
// method gives UNAVAILABLE, after a few quick attempts, for a fault that may pass. Every method may
// then be repeated. Lasting faults are FAILED_PRECONDITION. Each error names the place and says
// what to do. That of a full place has the reason kNoRoom. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_STORAGE_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_STORAGE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::storage {

// A file of a folder has this suffix until it is published.
inline constexpr char kDraftSuffix[] = ".new";

inline constexpr uint64_t kFileBytesMax = 64 << 20;

class Storage {
 public:
  virtual ~Storage() = default;

  // Returns the path or the URL, without a final slash.
  virtual std::string location() const = 0;
  // Returns the host and path of a bucket's server, or "" for Amazon's and for a folder.
  virtual std::string server() const { return ""; }
  virtual bool is_folder() const = 0;
  // Returns the place `name` within this one. It need not exist.
  virtual std::unique_ptr<Storage> Child(const std::string& name) const = 0;

  // Creates a folder if necessary, and refuses if a command on this machine has locked it. A bucket
  // has no lock.
  virtual absl::Status Lock() = 0;
  // No two living objects have the same scope after Lock, unless it is empty.
  virtual std::string LockScope() const { return ""; }

  // Returns the sorted names behind `after` that begin with `prefix`. Those of children end with a
  // slash.
  virtual absl::StatusOr<std::vector<std::string>> ListAfter(const std::string& prefix,
                                                             const std::string& after) = 0;
  absl::StatusOr<std::vector<std::string>> List(const std::string& prefix) {
    return ListAfter(prefix, "");
  }
  // Returns fewer than `bytes_max` only at the end of the file, and needs memory only for what it
  // returns. A missing file gives NOT_FOUND, but a missing folder or bucket does not.
  virtual absl::StatusOr<std::string> Read(const std::string& name, uint64_t offset,
                                           uint64_t bytes_max) = 0;
  // Writes a file whose name is never used for other content. It is durable at the latest when the
  // next Swap takes effect. It needs no lock.
  virtual absl::Status Write(const std::string& name, absl::string_view bytes) = 0;
  // Creates or replaces a file atomically and durably, after Lock. Gives ALREADY_EXISTS if the file
  // has neither `bytes` nor `expected`, where nullopt stands for none. Of two creations only one
  // succeeds.
  virtual absl::Status Swap(const std::string& name, const std::optional<std::string>& expected,
                            absl::string_view bytes) = 0;
  // A missing file is no error. A name with a final slash is an empty child. The order of the
  // removals is open. It needs no lock.
  virtual absl::Status Remove(const std::vector<std::string>& names) = 0;
};

// `location` is a path or `s3://BUCKET/PREFIX`. A malformed one gives INVALID_ARGUMENT. Nothing is
// created or contacted yet.
absl::StatusOr<std::unique_ptr<Storage>> Open(const std::string& location);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_STORAGE_H_
