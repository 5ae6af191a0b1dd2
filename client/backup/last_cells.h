// Chooses the records of a time series that may be written beside live senders.
//
// Such a fill adds samples to a cell. So an earlier state would bring back what a later one
// lacks, and a deletion would take the live samples too. The class needs some bytes for each cell
// whose samples have changed, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_LAST_CELLS_H_
#define RASPUTIN_CLIENT_BACKUP_LAST_CELLS_H_

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "client/archive/record.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

class LastCells {
 public:
  explicit LastCells(const type::v1::CollectionOptions& options)
      : levels_(static_cast<uint32_t>(options.levels_size())) {}

  // The same records must be passed to Survey, and then in the same order to Takes.
  void Survey(const Record& record, bool is_change);
  bool Takes(const Record& record);
  // After the last Survey, makes it take each state of a cell since its last deletion.
  void TakeEarlierStates() { takes_earlier_states_ = true; }

 private:
  // These are the numbers of records.
  struct Last {
    uint64_t record = 0;
    uint64_t deletion = 0;
  };

  uint32_t levels_;
  absl::flat_hash_map<std::pair<size_t, size_t>, Last> cells_;  // By two hashes of their keys.
  uint64_t surveyed_ = 0;
  uint64_t seen_ = 0;
  bool takes_earlier_states_ = false;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_LAST_CELLS_H_
