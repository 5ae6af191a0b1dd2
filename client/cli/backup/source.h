// The cluster that is being saved: lists its collections, protects their history, and copies rows.
//
// The class writes no manifest. It is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_SOURCE_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_SOURCE_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/piece_writer.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/backup/backup_client.h"
#include "client/cli/backup/backup_options.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/item_copier.h"

namespace rasputin::client::backup {

using Cursors = std::vector<service::Cursor>;

// Returns a cursor that only protects the history from `after` on.
service::Cursor CursorOf(const type::v1::Collection& collection, uint64_t after);
absl::Status StatusOfResult(const service::CursorResult& result);
// [T-105] Returns whether a swap of names has caused the error.
bool IsOfSwap(const absl::Status& error);

// What was saved of a collection in one go.
struct Saved {
  Piece piece;
  uint64_t revision = 0;  // See SavedCollection.
  bool was_closed = false;
  std::vector<Hole> holes = {};  // See SavedCollection.
};

class Source {
 public:
  using Collections = std::map<uint64_t, type::v1::Collection>;  // The key is the id.
  using ShouldStop = std::function<bool()>;
  // Gets the result of the cursor `index`, whose collection is closed at `until`.
  using TakeResult =
      std::function<absl::Status(size_t index, uint64_t until, service::CursorResult*)>;

  // The options must outlive the source.
  Source(const ClientOptions& cluster, const BackupOptions* options);

  // Returns 0 if the user lacks the permission `inspect`, and sees no collection.
  absl::StatusOr<uint64_t> ClusterId();
  // Lists the named collections that exist and are for users' data. No name means all. Closed ones
  // are left out, noted once, and added to `closed`, unless they are set aside.
  absl::StatusOr<Collections> List(const std::vector<std::string>& names,
                                   std::set<std::string>* closed = nullptr);
  // Lists what the options choose. It notes once if that leaves out idempotency keys [T-97].
  absl::StatusOr<Collections> ListChosen(std::set<std::string>* closed);
  // Works like BackupService.ReadChanges for any number of cursors. Returns the version at which it
  // has closed them. A caller who will save up to that version passes his `history`, which is
  // checked and moved on [T-93].
  absl::StatusOr<uint64_t> Poll(const Cursors& cursors, uint64_t until,
                                std::chrono::milliseconds hold, const TakeResult& take,
                                std::string* history = nullptr);
  // Gives OUT_OF_RANGE unless the cluster that answers now has passed this point of a history.
  absl::Status CheckHistory(const std::string& history) const;

  // Calls go by name, so this must follow them. It gives NOT_FOUND after a drop, and OUT_OF_RANGE
  // after a swap or a loss.
  absl::Status CheckSame(const type::v1::Collection& collection, const ShouldStop& should_stop);
  // Gives OUT_OF_RANGE if a list has shown that the collection has lost ranges.
  absl::Status CheckNoLoss(const type::v1::Collection& collection);
  // Works like NoteClosed, and also notes which of the collections are damaged.
  void NoteClosures(std::set<std::string> closed, uint64_t after, Manifest* manifest);
  // Names each of the holes that `saved` does not have yet.
  void NoteHoles(const SavedCollection& saved, const std::vector<Hole>& holes) const;

  // Copies the rows at a version that the caller protects. See CheckSame for errors.
  absl::StatusOr<Saved> CopyRows(const SavedCollection& saved, uint64_t at, PieceWriter* writer,
                                 const ShouldStop& should_stop);

  // Repeats `attempt` while the cluster fails, until it has added no record for as long as a
  // protected timestamp lasts. A stop gives CANCELLED.
  absl::Status Persist(const ShouldStop& should_stop, PieceWriter* writer,
                       const std::function<absl::Status(const AddRecord&)>& attempt);
  absl::Status Persist(const ShouldStop& should_stop, const std::function<absl::Status()>& attempt);

  Cluster* cluster() { return &cluster_; }
  const BackupClient* backups() const { return &cluster_.backups; }
  const BackupOptions& options() const { return *options_; }
  // Returns those of the last list without names.
  ListedIds listed_ids() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return listed_ids_;
  }
  // Returns whether that list has the collections of all users.
  absl::StatusOr<bool> SeesAll() const;
  // Counts the records of all pieces, also of unfinished ones.
  uint64_t records() const { return records_; }
  // Returns how long a Poll with a `hold` of 0 keeps the history.
  std::chrono::milliseconds default_hold() const {
    return std::chrono::milliseconds(default_hold_ms_);
  }

 private:
  // Works like ItemCopier::Save for keys and values. It goes on behind `*last_key`.
  absl::Status SavePairs(const std::string& name, uint64_t at, std::string* last_key,
                         const AddRecord& add);
  // See DisownedWrites. A collection that cannot be saved gives false, since a restore knows that.
  absl::StatusOr<bool> Disowns(const std::string& name, uint64_t version);
  // Waits until the limit allows this many bytes more.
  void Pace(uint64_t bytes, const ShouldStop& should_stop);

  const BackupOptions* const options_;
  Cluster cluster_;

  std::atomic<uint64_t> records_ = 0;
  std::atomic<bool> asks_for_keys_ = true;
  std::atomic<uint64_t> default_hold_ms_ = 600'000;
  std::mutex mutex_;  // It guards the next four.
  ListedIds listed_ids_;
  std::map<std::string, bool> closed_;  // The value says whether the collection is damaged.
  std::set<uint64_t> ids_with_loss_;
  std::chrono::steady_clock::time_point paced_until_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_SOURCE_H_
