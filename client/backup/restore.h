// Checks a backup, and loads its state at one mark into empty collections [T-27].
//
// A kv collection holds the key kUnfinishedKey until all collections are restored. One of another
// type says in its option `restore_note` whether it is complete. Repeating an
// interrupted restore finishes it. Errors are those of the client and of file.h, and
// FAILED_PRECONDITION for a request that does not fit the backup or the cluster.

#ifndef RASPUTIN_CLIENT_BACKUP_RESTORE_H_
#define RASPUTIN_CLIENT_BACKUP_RESTORE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/backup/manifest.h"
#include "client/client.h"

namespace rasputin::client::backup {

inline constexpr char kUnfinishedKey[] = "!rasputin-restore-unfinished";

// It is told how many records of the files have been read, and how many there are at most.
using OnRecord = std::function<void(uint64_t done, uint64_t total)>;

struct RestoreOptions {
  std::string folder;
  uint64_t at = 0;                       // 0 means the last mark.
  std::vector<std::string> collections;  // None means all.
  std::string into;                      // Another name for the only collection, or empty.
  bool with_leased_keys = false;         // They become keys without a lease.
  bool with_options = true;
  // Both must be set. All records are checked before the first one is loaded.
  OnRecord on_checked;
  OnRecord on_loaded;
};

struct Restored {
  bool begun = false;  // The cluster may have been changed.
  uint64_t mark = 0;
  std::vector<std::string> collections;
  // These were left out, because they were dropped at some time after the given mark. They may
  // still have existed at `mark`.
  std::map<std::string, uint64_t> dropped;
  // These count rows and changes. The last two are not part of the first.
  uint64_t written = 0;
  uint64_t expired = 0;
  uint64_t leased = 0;
};

// Returns a sentence that says how to restore an entry of Restored::dropped.
std::string DroppedText(const std::string& name, uint64_t last_mark);

// Reads all files of a backup, and returns its manifest if they are sound.
absl::StatusOr<Manifest> Verify(const std::string& folder, const OnRecord& on_checked);

// Changes nothing before it has checked the files that it needs and all target collections.
absl::Status Restore(const ClientOptions& cluster, const RestoreOptions& options, Restored* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_RESTORE_H_
