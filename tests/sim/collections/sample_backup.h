// Follows a collection of samples for a few rounds, with the calls of a backup [C-56].
//
// After each round it hands over what it has saved, and a scan at the same version. It ends at the
// first call that fails. It judges nothing itself.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_SAMPLE_BACKUP_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_SAMPLE_BACKUP_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "tests/sim/collections/stage.h"
#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

using ScannedCells = std::map<std::string, timeseries::v1::Cell>;  // By their keys.

// Scans all pages. `done` gets null if one fails.
void ScanCells(Stage* stage, timeseries::v1::ScanRequest request, ScannedCells so_far,
               std::function<void(const ScannedCells*)> done);

class SampleBackup : public std::enable_shared_from_this<SampleBackup> {
 public:
  using Judge = std::function<void(const SampleBackup& saved, const ScannedCells& scanned)>;

  // `work` runs before each round.
  SampleBackup(Stage* stage, backup::v1::Cursor cursor, std::function<void(Then)> work, Judge judge,
               Then done);

  void Start() { Poll(0); }

  const ScannedCells& base() const { return base_.value(); }
  const std::vector<change::v1::Change>& changes() const { return changes_; }
  // Returns the series and the time of each saved sample whose run has not ended.
  std::vector<std::pair<std::string, uint64_t>> WaitingSamples() const;

 private:
  void Poll(uint64_t until);
  void OnPolled(const backup::v1::ReadChangesResponse& response);
  void ReadJournal(backup::v1::ReadJournalRequest request);
  void Scan(uint64_t at);

  Stage* const stage_;
  backup::v1::Cursor cursor_;
  const std::function<void(Then)> work_;
  const Judge judge_;
  const Then done_;
  int64_t rounds_left_;
  bool expects_no_entry_ = false;
  std::optional<ScannedCells> base_;
  std::vector<change::v1::Change> changes_;
  // The batches by lane, run and number.
  std::map<std::pair<uint32_t, uint64_t>, std::map<uint32_t, std::string>> runs_;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_SAMPLE_BACKUP_H_
