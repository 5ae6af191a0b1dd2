// Manages the files by which a damaged store is set aside and replaced [H-18].
//
// The file DAMAGED says why the store must not be opened again. The file REPLACES lists the stores
// whose replicas are to be replaced, and the token with which the node asks for a new id. A folder
// quarantined-STORE-TIME holds a store that was set aside. If log/, state/ or state/bulk/ is a
// *volume*, which is a mount point or a link, its files go into a folder of that name within it.
// Every step is durable before the next begins, and may be repeated after a crash.
//
// server/node/repair decides when to take these steps. Damage and MarkDamaged are thread-safe. The
// other methods are for one thread at a time.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_QUARANTINE_H_
#define RASPUTIN_SERVER_NODE_STORAGE_QUARANTINE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::server {

// The content of the file REPLACES.
struct Replacement {
  uint64_t cluster_id = 0;  // It is 0 if the cluster is unknown.
  uint64_t join_token = 0;  // The new store asks for its id with it.
  // The store ids, oldest first. An id is 0 if it is unknown. The last store may be the one in use.
  std::vector<uint64_t> stores;

  bool Has(uint64_t store) const;
};

class Quarantine {
 public:
  // At most this many stores are set aside. A disk that damages more should be replaced.
  static constexpr size_t kKeptMax = 10;

  // Damage returns this for an empty file, as an operator makes it.
  static constexpr char kNoReason[] = "the file DAMAGED is there";

  // The storage directory must exist and be locked before any method is called.
  explicit Quarantine(std::string storage_dir);

  // Returns why the store is damaged, or nullopt if it is not marked. An operator may also create
  // the file DAMAGED to have the store replaced.
  std::optional<std::string> Damage() const;
  // Durably marks the store as damaged. An earlier reason is kept, unless checksums could refute
  // only that one. On a full disk the file gets no text, and still counts as a mark.
  absl::Status MarkDamaged(const std::string& reason) const;
  // Returns FAILED_PRECONDITION, with advice, if the mark must stay even on sound files [C-33].
  absl::Status CheckMayClear() const;
  // Durably removes the mark if CheckMayClear allows it. The caller has verified the store.
  absl::Status ClearDamage() const;

  // Returns nullopt if nothing is to be replaced, and DATA_LOSS if the file is damaged.
  absl::StatusOr<std::optional<Replacement>> ReadReplacement() const;
  absl::Status WriteReplacement(const Replacement& replacement) const;
  absl::Status RemoveReplacement() const;
  // Must be called before `store` is opened. If REPLACES exists and does not list the store, this
  // appends the store and switches to `fresh_token`. If the store were damaged later, the old token
  // would obtain the same id again, for a directory that has lost the store's promises.
  absl::Status NoteOpened(uint64_t store, uint64_t fresh_token) const;

  // Finishes a SetAside that a crash interrupted after the last file had moved. Each start calls
  // it. It fails if the disk cannot say whether the store is marked.
  absl::Status FinishSetAside() const;
  // Moves the store's log, state and markers into a new folder and returns its path. The file
  // DAMAGED moves last, so a restart before that repeats this step. `store` is 0 if it is unknown.
  absl::StatusOr<std::string> SetAside(uint64_t store) const;

  // Returns whether the log or the state has a volume of its own.
  bool HasVolumes() const;
  // Returns FAILED_PRECONDITION if no successor could begin on those volumes.
  absl::Status CheckMaySetAside() const;
  // Returns whether the store's log has been moved away. The file DAMAGED may still be there.
  bool IsSetAside() const;

  // Returns the sorted paths of the folders that hold quarantined stores. It names a part on a
  // volume only after the store's main folder has been removed.
  std::vector<std::string> Kept() const;
  // Returns the folders, also on volumes, that hold the log or the state of this store.
  std::vector<std::string> FoldersWithData(uint64_t store) const;
  // Deletes the log and the state in such a folder. Its file DAMAGED stays, and tells of the
  // damage.
  static absl::Status DeleteData(const std::string& folder);
  // Returns the total size of the files in a folder and its subfolders, without the stores that
  // were set aside in those.
  static uint64_t BytesOf(const std::string& folder);

 private:
  // Returns the folders that cannot be renamed, because they are volumes or contain one.
  std::vector<std::string> ListFixedFolders() const;
  std::vector<std::string> ListAllKept() const;
  absl::Status NameFolder(uint64_t store, std::string* path) const;

  const std::string path_;
};

// Returns whether a folder of the log or the state holds anything of the present store.
bool HoldsStoreFiles(const std::string& folder);

// Reads the store id from the segment headers of a damaged log. Returns 0 if no header is intact.
uint64_t StoreOfSegments(const std::string& log_path);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_QUARANTINE_H_
