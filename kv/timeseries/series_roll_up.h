// Moves the due cells of the selected series to later levels, and removes the expired ones [C-14].
//
// The class is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_ROLL_UP_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_ROLL_UP_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/types/span.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/selected_series.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

class SeriesRollUp {
 public:
  // `rows` must outlive the object. [C-57] It moves the cells that a fill has written up to the
  // given version, and stops at later ones.
  SeriesRollUp(SelectedSeries* rows, uint64_t moves_filled_until)
      : rows_(rows), moves_filled_until_(moves_filled_until) {}

  // Returns whether the selected series has no due cell left.
  bool Run(int64_t* rows_left, storage::v1::RollUpResult* result);

 private:
  struct DueCell {
    uint64_t start_ms;
    int level;
    std::string histogram;
  };

  // Removes the oldest due cells of a level. The first start is always finished, so that each
  // command gets further, unless it meets a fill.
  std::vector<DueCell> TakeDue(int level, int64_t* rows_left, storage::v1::RollUpResult* result);
  // Moves the samples of due cells to the last level, and leaves in the list what else they have.
  void MoveSamples(std::vector<DueCell>* due, storage::v1::RollUpResult* result);
  // Adds the cells to those of the level that their age belongs to.
  void Move(int from, const std::vector<DueCell>& due, storage::v1::RollUpResult* result);
  // Returns the points of a cell together with those of the due ones, as far as it has room. The
  // others stay where they were.
  std::string MovePoints(std::string points, absl::Span<const DueCell> due);

  SelectedSeries* const rows_;
  const uint64_t moves_filled_until_;
  api::Histogram scratch_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_ROLL_UP_H_
