// Keeps the entries of the permissions in rows of the meta range, with their indexes and their
// feed.
//
// range/README.md, "Permissions", lists the rows. meta_access.h decides what may be written. The
// code is deterministic and not thread-safe.

#ifndef RASPUTIN_RANGE_META_ACCESS_ROWS_H_
#define RASPUTIN_RANGE_META_ACCESS_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "rasputin/storage/v1/access.pb.h"

namespace rasputin::range::meta {

// The outcomes of this many commands are remembered, and the deletions of this many revisions.
inline constexpr uint64_t kAccessChangesKept = 4096;
// A page ends once its entries have this size.
inline constexpr size_t kAccessPageBytes = 128 << 10;

// The rows as one command sees and changes them. After an error of the engine, reads find nothing,
// and Finish returns that error.
class AccessRows {
 public:
  enum class Index : char { kUsersOfRole = 'm', kTokensOfUser = 'o', kTokensOfParent = 'p' };

  explicit AccessRows(kv::IndexedBatch* batch);

  const storage::v1::AccessHead& head() const { return head_; }
  // An unknown key gives an entry with revision 0 and no record.
  storage::v1::AccessEntry Get(absl::string_view key);
  // These two return the keys of at most `limit` entries.
  std::vector<std::string> Find(Index index, absl::string_view name, size_t limit = SIZE_MAX);
  std::vector<std::string> FindExpired(uint64_t before_seconds, size_t limit);
  std::optional<storage::v1::AccessReceipt> FindReceipt(uint64_t command_id);
  std::vector<uint64_t> StoreIds();

  // Begins the revision to which the following writes belong.
  void BeginRevision(uint64_t command_id);
  // Replaces an entry, or deletes it if `entry` has no record.
  void Write(storage::v1::AccessEntry entry);
  // Counts a command, and remembers its outcome in place of the oldest one.
  void AddReceipt(uint64_t command_id, const storage::v1::AccessReceipt& receipt);
  // Ends the history, and skips `count` revisions and commands. It does nothing before the first
  // command, when replicas of cluster version 1 may exist.
  void Skip(uint64_t count);
  // Writes the counters.
  absl::Status Finish();

 private:
  std::optional<std::string> Read(const std::string& row);
  bool ReadMessage(const std::string& row, google::protobuf::Message* message);
  std::vector<std::string> Values(const std::string& begin, const std::string& end, size_t limit);
  void ForgetDeletionsUpTo(uint64_t revision);

  kv::IndexedBatch* const batch_;
  absl::Status status_;
  storage::v1::AccessHead head_;
};

// Fills all fields of `page` but `changeable`. `limit` is the number of entries that ends a page.
absl::Status ReadAccess(const storage::v1::AccessQuery& query, uint32_t limit,
                        const kv::Engine& engine, storage::v1::AccessPage* page);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_ACCESS_ROWS_H_
