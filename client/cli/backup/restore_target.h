// One collection of the cluster that a restore fills, from the first look at it to its last option.
//
// The restore writes into a new, closed collection, which replaces an empty or a closed one [T-92].
// Only into a keyspace that keeps its users does it write *in place*. The class writes no records,
// and is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_TARGET_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_TARGET_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/restores/restore_note.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/restore.h"

namespace rasputin::client::backup {

class RestoreTarget {
 public:
  // `origin` describes the restore point `checkpoint`. The pointers must outlive the target.
  RestoreTarget(Cluster* cluster, const RestoreOptions* options, std::string name,
                const SavedCollection* saved, uint64_t checkpoint, std::string origin);

  // These steps come in this order. The first refuses a collection that holds data, or is damaged.
  absl::Status Inspect();
  // Stops the writes to a collection that is to be replaced, and inspects it again.
  absl::Status Seal();
  // A new keyspace takes none of the `reserved_slots`, except the one that it had itself.
  // `saved_cluster` is the id of the backup's cluster, or 0.
  absl::Status Begin(const std::set<uint32_t>& reserved_slots, uint64_t saved_cluster);
  // Fails unless the collection has from `least` to `most` keys or objects.
  absl::Status CheckCount(uint64_t least, uint64_t most);
  // Returns the revision of a keyspace, or 0. A closed collection is then ready to be opened.
  absl::StatusOr<uint64_t> Finish(uint64_t checkpoint, uint64_t revision_min);

  const std::string& name() const { return name_; }
  const SavedCollection& saved() const { return *saved_; }
  // Its id is 0 while it does not exist.
  const type::v1::Collection& collection() const { return collection_; }
  ItemCopier* copier() const { return copier_.get(); }  // It is null for kv.
  bool is_begun() const { return is_begun_; }
  // Nodes may still give its writes leader-only acknowledgements.
  bool was_async() const { return was_async_; }
  type::v1::CollectionOptions FinalOptions() const;

 private:
  bool IsOpen() const { return collection_.ready() && collection_.closed_by() == 0; }
  bool KeepsUsers() const { return IsOpen() && copier_ != nullptr && copier_->KeepsUsers(); }
  absl::Status CheckEmpty();
  absl::Status CheckNoHistory() const;
  absl::StatusOr<uint64_t> CountKeys(uint64_t limit) const;
  absl::StatusOr<std::string> ReadUnfinishedKey() const;
  std::string NoteAt(api::RestoreNote::Stage stage) const;
  type::v1::CollectionOptions OptionsWhileLoading() const;
  absl::Status CreateClosed();
  absl::Status CreateInFreeSlot(const std::set<uint32_t>& reserved_slots, uint64_t saved_cluster);
  absl::Status BeginInPlace();
  absl::Status SetOptions(const type::v1::CollectionOptions& options);

  Cluster* const cluster_;
  const RestoreOptions& options_;
  const std::string name_;
  const SavedCollection* const saved_;
  const type::v1::CollectionOptions& saved_options_;  // It had these at the restore point.
  const std::string origin_;
  std::unique_ptr<ItemCopier> copier_;
  type::v1::Collection collection_;
  bool is_begun_ = false;
  uint32_t slot_ = 0;  // A keyspace that does not exist asks for this slot number.
  bool was_async_ = false;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_TARGET_H_
