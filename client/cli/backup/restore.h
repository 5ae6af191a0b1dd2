// Checks a backup, and loads its state at one checkpoint into empty collections [T-27].
//
// The collections are closed to clients until all are restored [T-92]. Repeating an interrupted
// restore begins it anew. Errors are those of the client and of archive.h, and
// FAILED_PRECONDITION for a request that does not fit the backup or the cluster.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "api/restores/restore_note.h"
#include "client/cli/archive/backup_reader.h"
#include "client/client.h"

namespace rasputin::client::backup {

// Restores below cluster version 15 did not close a kv collection, and wrote this key into it
// until they had finished. Such a collection may still be stored in a cluster or a backup.
inline constexpr char kUnfinishedKey[] = "!rasputin-restore-unfinished";

struct RestoreOptions {
  uint64_t at = 0;                       // 0 means the last checkpoint.
  std::vector<std::string> collections;  // None means all.
  // Another name for the only collection, or one for each, with `*` for its own. It may be empty.
  std::string into;
  bool with_leased_keys = false;  // Keys with a client lease become keys without one.
  bool with_keyspace_users = true;
  bool with_options = true;
  bool with_retention = true;  // Otherwise nothing is trimmed or rolled up. Expiries stay.
  bool accepts_aging = false;  // The retention may remove any part of the data [T-107].
  bool dry_run = false;        // Everything is checked, and nothing is changed.
  uint64_t now_ms = 0;         // The time for `on_aged`.
  uint64_t revision_min = 0;   // Keyspaces go on at this revision or above.

  std::optional<api::RestoreNote::Loss> loss;  // It goes into the note of a keyspace.
  const char* advice_on_labels = "restore with --without-options";  // See CheckLabels.
  // If this is set, it gives the records in place of BackupReader::Read.
  std::function<absl::Status(const Replay&, const std::function<absl::Status(const Batch&)>&,
                             DamagedCollections*)>
      read;

  std::function<void(const std::string&)> on_note;
  // All functions must be set. All records are checked before the first one is loaded. Between the
  // two, `on_aged` gets each collection from which the cluster will remove something, and a phrase.
  std::function<void(const std::string& name, const std::string& what)> on_aged;
  OnRecord on_checked;
  OnRecord on_loaded;
};

struct Restored {
  bool begun = false;  // The cluster may have been changed.
  uint64_t checkpoint = 0;
  std::vector<std::string> collections;
  // These were left out, because they were dropped at some time after the given checkpoint. If one
  // may still have existed at `checkpoint`, the restore is incomplete.
  std::map<std::string, uint64_t> dropped;
  // These were left out, because their saved changes end at the given checkpoint so far.
  std::map<std::string, uint64_t> behind;
  // These count rows and changes. The last two are not part of the first.
  uint64_t written = 0;
  uint64_t expired = 0;
  uint64_t leased = 0;
  uint64_t leases = 0;  // Keyspaces have got this many back.
  // These keyspaces have their own authentication enabled again.
  std::vector<std::string> authenticating;
  // These sentences say what is left out. A restore is incomplete if that is still missing.
  std::vector<std::string> left_out;
  bool incomplete = false;
};

// Changes nothing before it has checked the files that it needs and all target collections.
absl::Status Restore(const ClientOptions& cluster, const BackupReader& reader,
                     const RestoreOptions& options, Restored* result);

// The steps of Restore, for a caller who chooses the collections and opens them.
class RestoreSteps {
 public:
  virtual ~RestoreSteps() = default;

  // Changes nothing.
  virtual absl::Status CheckAll() = 0;
  virtual absl::Status LoadClosed() = 0;
  // Returns the collections in the cluster, in the order of the Replay.
  virtual std::vector<type::v1::Collection> Collections() const = 0;
};

// `chosen` has the collections at `result->checkpoint` by their names in the cluster. They must
// outlive the steps, as must the reader, the options and the result.
std::unique_ptr<RestoreSteps> NewRestoreSteps(
    const ClientOptions& cluster, const BackupReader& reader, const RestoreOptions& options,
    const std::map<std::string, const SavedCollection*>& chosen, Restored* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_H_
