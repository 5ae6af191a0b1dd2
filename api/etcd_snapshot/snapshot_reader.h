// Reads a snapshot of etcd 3.4 to 3.7, or a copy of its file member/snap/db.
//
// Open checks all that the other methods will yield, so a caller refuses a bad file before it loads
// anything. Any input is safe. Memory holds about 100 MiB and one value, whatever the size of the
// file. Calls block, and the class is not thread-safe.
//
// Each error names the file and its fault, and says what to do. A damaged or truncated file gives
// DATA_LOSS, and all else FAILED_PRECONDITION. An error of a callback is passed on as it is.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_SNAPSHOT_READER_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_SNAPSHOT_READER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"

namespace rasputin::api::etcd {

class SnapshotReader {
 public:
  struct Options {
    // A copy of member/snap/db has no checksum. The refusal names the flag --skip-hash-check. A
    // checksum that is there must be right in any case.
    bool needs_checksum = true;
    // If it is not negative, this open file is read, and the path only names it in errors. The
    // caller may close it after Open.
    int descriptor = -1;
    // The keys are neither checked nor counted, and ReadKeys yields none. The revision is then only
    // the compacted one.
    bool skips_keys = false;
    // A file with more than about 500,000 changes needs 70 bytes for each in unlinked files here.
    std::string scratch_folder = "/tmp";
    // Open calls it now and then with the share of its work that is done, from 0 to 100. It may be
    // null, and may end the work with an error.
    std::function<absl::Status(uint64_t percent)> on_progress;
  };

  // The figures about keys count only those that exist at the revision.
  struct Contents {
    uint64_t revision = 1;  // etcd would start at this revision.
    bool has_checksum = false;
    uint64_t keys = 0;
    uint64_t bytes = 0;           // This is the size of all keys and values.
    uint64_t key_bytes_max = 0;   // This is the size of the longest key.
    uint64_t pair_bytes_max = 0;  // This is the size of the largest key with its value.
    // This many keys name a lease that the file lacks. etcd keeps such keys for ever, so they are
    // yielded without a lease.
    uint64_t orphaned_keys = 0;
    uint64_t leases = 0;
    uint64_t users = 0;
    uint64_t roles = 0;
    bool authenticates = false;
    uint64_t auth_revision = 0;  // This is the number that etcd's AuthStatus shows.
  };

  static absl::StatusOr<std::unique_ptr<SnapshotReader>> Open(const std::string& path,
                                                              const Options& options);
  virtual ~SnapshotReader() = default;

  virtual const Contents& contents() const = 0;

  // These three may be called in any order, and repeatedly. They fail if the file has changed.
  //
  // Yields each lease with its full time to live, and without a user.
  virtual absl::Status ReadLeases(
      const std::function<absl::Status(const keyspace::v1::Lease&)>& take) = 0;
  // Yields each key that exists at the revision once, in no particular order. It yields neither
  // deletions nor older versions. The lease of a key is 0 or one that ReadLeases yields.
  virtual absl::Status ReadKeys(const std::function<absl::Status(keyspace::v1::Key)>& take) = 0;
  // Yields the roles and then the users, in parts of at most 256 items and about 256 KiB. There is
  // at least one part, and only the last can have `enabled`.
  virtual absl::Status ReadUsers(
      const std::function<absl::Status(const keyspace::v1::Users&)>& take) = 0;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_SNAPSHOT_READER_H_
