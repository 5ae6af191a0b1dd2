// Finds the samples that a restore brings back although they were deleted [C-56].
//
// A base of version 0.4.0 shows the waiting samples of the journal in cells. If they are stored in
// another cell and deleted there, no change names the cell of the base. The class sees the records
// in the order of the backup, and needs memory for the series of that journal. It is not
// thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_REVIVED_SAMPLES_H_
#define RASPUTIN_CLIENT_BACKUP_REVIVED_SAMPLES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "client/archive/manifest.h"
#include "client/archive/record.h"
#include "client/backup/restore.h"
#include "client/backup/sample_journal.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {

class RevivedSamples {
 public:
  // The records above `rows_at` are changes. `saved` must outlive the object.
  RevivedSamples(const Manifest& manifest, const SavedCollection& saved, uint64_t rows_at);

  void Add(const Record& record);
  // Marks the result as incomplete if deleted samples come back, and says what to do.
  void Report(Restored* result) const;

 private:
  // This is a block of a series that had waiting samples at the time of the base.
  struct Block {
    // The times and levels of those cells of the base that no change has confirmed.
    std::set<std::pair<uint64_t, uint32_t>> doubtful;
    uint64_t written_at = 0;
    uint64_t deleted_at = 0;  // It has lost a cell then, and not by a roll-up.
  };
  using Place = std::pair<std::string, uint64_t>;  // A series as text, and the number of a block.

  Place PlaceOf(const timeseries::v1::Cell& cell, uint64_t time_ms) const;
  void FindWaitingBlocks();
  void AddCell(const Record& record);

  const type::v1::Collection* collection_;
  uint64_t rows_at_;
  uint64_t block_ms_ = 0;  // It is 0 if there is nothing to find.
  WaitingSamples waiting_;
  std::map<Place, Block> blocks_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_REVIVED_SAMPLES_H_
