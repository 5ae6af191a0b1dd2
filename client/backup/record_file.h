// Writes and reads the files that hold a collection's rows or changes; README.md has the format.
//
// Both sides keep one block in memory, which is about 1 MiB and one record. Nothing here is
// thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_RECORD_FILE_H_
#define RASPUTIN_CLIENT_BACKUP_RECORD_FILE_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "client/backup/file.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client::backup {

// A row is saved as the change that wrote it.
using Record = change::v1::Change;

// The position of the records with a keyspace's users.
inline constexpr char kKeyspaceUsersPosition[] = "users";

// The part of a file that belongs to the backup. Bytes behind it mean nothing.
struct Extent {
  uint64_t bytes = 0;
  uint64_t records = 0;
  uint32_t seed = 0;  // The checksums begin with this, so that no other file passes for this one.
  uint32_t checksum = 0;  // That of the last block, which depends on all before it.
  // An older program would overlook a keyspace's users in it, or take a large block for damage.
  bool needs_format_4 = false;
};

class RecordWriter {
 public:
  // Continues behind `extent`. The first write creates the file, or cuts its torn tail off.
  RecordWriter(std::string path, const Extent& extent);

  // After an error of these two, all later calls fail too.
  absl::Status Add(Record record);
  // Makes all records durable. The file is closed until the next block, so that many writers need
  // few descriptors.
  absl::StatusOr<Extent> Sync();

 private:
  absl::Status WriteBlock();

  File file_;
  Extent extent_;
  change::v1::SubscribeResponse block_;
  uint64_t block_bytes_ = 0;
  absl::Status status_;
};

// Passes the records up to version `to` to `take`, and stops at its first error or at the first
// later record. Returns DATA_LOSS for a damaged block, before it passes anything of that block.
absl::Status ReadRecords(const std::string& path, const Extent& extent, uint64_t to,
                         const std::function<absl::Status(Record*)>& take);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_RECORD_FILE_H_
