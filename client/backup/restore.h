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
  bool with_leases = false;              // Keyspaces keep their leases, and the keys of those.
  bool with_keyspace_users = true;
  bool with_options = true;
  bool with_retention = true;  // Otherwise nothing is trimmed, rolled up or expires.
  bool dry_run = false;        // Everything is checked, and nothing is changed.
  uint64_t now_ms = 0;         // The time for `on_aged`.
  // All three must be set. All records are checked before the first one is loaded. Between the two,
  // `on_aged` gets each collection from which the cluster will remove something, and a phrase.
  std::function<void(const std::string& name, const std::string& what)> on_aged;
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
  uint64_t leases = 0;  // Keyspaces have got so many back.
  // These keyspaces have their own authentication enabled again.
  std::vector<std::string> authenticating;
  // These sentences say what is left out. A fill is incomplete if that is still missing.
  std::vector<std::string> left_out;
  bool incomplete = false;
};

// Returns the version that RestoreOptions::at means, if the backup reaches to it.
absl::StatusOr<uint64_t> ChooseMark(const Manifest& manifest, uint64_t at);
// Passes the rows of a collection to `take`, and then its changes up to `at`.
absl::Status ReadCollection(const std::string& folder, const SavedCollection& saved, uint64_t at,
                            const std::function<absl::Status(Record*)>& take);
// Returns how many records ReadCollection passes at most.
uint64_t RecordsOf(const SavedCollection& saved, uint64_t at);

// Returns a sentence that says how to restore an entry of Restored::dropped.
std::string DroppedText(const std::string& name, uint64_t last_mark);

// Reads all files of a backup, and returns its manifest if they are sound.
absl::StatusOr<Manifest> Verify(const std::string& folder, const OnRecord& on_checked);

// Changes nothing before it has checked the files that it needs and all target collections.
absl::Status Restore(const ClientOptions& cluster, const RestoreOptions& options, Restored* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_RESTORE_H_
