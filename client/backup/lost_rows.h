// Chooses the records of a backup that belong into the lost ranges of one collection.
//
// It reads the cluster to leave out what was written since the loss, but writes nothing. What it
// cannot bring back, it names in a sentence. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_LOST_ROWS_H_
#define RASPUTIN_CLIENT_BACKUP_LOST_ROWS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/archive/record.h"
#include "client/backup/last_cells.h"
#include "client/backup/live_writes.h"
#include "client/client_options.h"
#include "client/log.h"
#include "client/objects.h"
#include "rasputin/storage/v1/recovery.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

using ::rasputin::storage::v1::LossReport;
using ::rasputin::storage::v1::LostRange;

class LostRows {
 public:
  // `ranges` lie in the collection. There is at least one.
  LostRows(const ClientOptions& cluster, type::v1::Collection collection,
           const std::vector<LostRange>& ranges);

  // All records up to the mark must be passed to Survey, and then in the same order to Takes. Of a
  // key, an object or a cell with samples, only the last state is taken.
  void Survey(const Record& record, bool is_change);
  absl::StatusOr<bool> Takes(const Record& record);
  // See LastCells.
  void TakeEarlierStates() { last_cells_.TakeEarlierStates(); }
  // Makes it take every record of a lost series.
  void TakeAllCells() { takes_all_cells_ = true; }

  // Returns whether a lost range has the key, or a part of the stream, object or metric.
  bool MayBeLost(const Record& record) const;
  bool LacksSeries(absl::string_view series) const { return Touches(series, series); }
  // Returns whether a part of the journal of samples is lost.
  bool LacksJournal() const { return Touches("\xfe", "\xff"); }
  const std::set<std::string>& left_out() const { return left_out_; }

 private:
  // Returns whether a lost range has a user key of [first, last].
  bool Touches(absl::string_view first, absl::string_view last) const;
  absl::StatusOr<bool> TakesObject(const Record& head);
  absl::StatusOr<bool> TakesEvent(const Record& record);
  absl::StatusOr<bool> HasNewRecords(const std::string& stream, uint32_t partition);

  const type::v1::Collection collection_;
  std::map<std::string, std::string> spans_;  // From full start keys to end keys.
  uint64_t lost_at_ = UINT64_MAX;
  Log log_;
  Objects objects_;
  LastStates last_states_;
  LastCells last_cells_{collection_.options()};
  bool takes_all_cells_ = false;
  bool takes_bytes_ = false;  // The last head of an object was taken.
  std::map<std::pair<std::string, uint32_t>, bool> partitions_;  // Whether each is taken.
  std::set<std::string> left_out_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_LOST_ROWS_H_
