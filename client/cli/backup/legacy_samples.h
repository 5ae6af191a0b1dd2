// Finds out what it means for a restore that a base shows waiting samples in its cells [C-56].
//
// Bases of version 0.4.0 do so. If these samples are then stored in another cell and deleted there,
// no change names the cell of the base. The class sees the records in the order of the backup, and
// needs memory for the series of that journal. It is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LEGACY_SAMPLES_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LEGACY_SAMPLES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/restore.h"
#include "client/cli/backup/sample_journal.h"

namespace rasputin::client::backup {

class LegacySamples {
 public:
  // `saved` must outlive the object.
  LegacySamples(const Manifest& manifest, const SavedCollection& saved, const Base& base,
                uint64_t checkpoint);

  void Add(const Record& record);
  // Returns whether the base may be all that has some samples. Changes must then keep them.
  bool may_lack_batches() const { return may_lack_batches_; }
  // Returns whether a change may have taken samples away, which would then be kept. All records
  // must then be passed to Compare, in the same order.
  bool must_compare() const { return may_lack_batches_ && has_samples_ && has_changed_cells_; }
  void Compare(const Record& record);
  // Marks the result as incomplete if deleted or replaced samples come back.
  void Report(Restored* result) const;

 private:
  // This is a block of a series that had waiting samples at the time of the base.
  struct Block {
    uint64_t first_ms = UINT64_MAX;
    uint64_t last_ms = 0;
    uint64_t written_at = 0;
    // These are hashes of the cells that show such samples, and that no change has named.
    absl::InlinedVector<size_t, 1> doubtful;
  };

  void NoteChangedCell(const Record& record);
  void FindWaitingBlocks();
  void AddCell(const Record& record);

  const type::v1::Collection* collection_;
  uint64_t rows_at_;
  bool may_lack_batches_;
  bool has_samples_ = false;
  bool has_changed_cells_ = false;
  // These cells may have had samples and then changed. The key is a hash of their place. The value
  // has their last state, behind those with samples that no later one has covered.
  absl::flat_hash_map<size_t, std::vector<std::string>> changed_;
  uint64_t block_ms_ = 0;  // It is 0 if there is nothing to find.
  uint64_t keep_ms_ = 0;
  WaitingSamples waiting_;
  absl::flat_hash_map<size_t, Block> blocks_;  // By the hash of series and time.
  // These blocks of series have lost a cell at that version, and not by a roll-up.
  std::map<std::pair<std::string, uint64_t>, uint64_t> deletions_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LEGACY_SAMPLES_H_
