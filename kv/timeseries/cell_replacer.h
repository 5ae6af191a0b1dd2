// Writes saved cells back into the selected series, and rebuilds the last points of their streams
// [C-21].
//
// It serves commands with `by_identity`. Cells may come in any order, and in several states. The
// class is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_CELL_REPLACER_H_
#define RASPUTIN_KV_TIMESERIES_CELL_REPLACER_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {

class CellReplacer {
 public:
  // `rows` must outlive the replacer.
  explicit CellReplacer(SelectedSeries* rows) : rows_(rows) {}

  // An empty histogram deletes the cell. With `joins`, the stored cell keeps its samples and
  // points. Returns false if there is no room for that.
  bool Replace(CellPlace place, absl::string_view histogram, bool joins);
  // [C-57] Returns whether the saved cell has totals with a sender identity that a live stream may
  // have counted again under another id.
  bool MayOverlapLiveStream(absl::string_view histogram);

 private:
  // Gives a copy of a saved point to the next one of its chain. Returns false if there is no room.
  bool Link(const api::LastPoint& saved);
  // Returns a time before which no live stream without a sender identity has counted anything.
  uint64_t FindLiveBeginning();

  SelectedSeries* const rows_;
  api::Histogram scratch_;
  absl::string_view searched_series_;
  uint64_t live_from_ns_ = 0;  // The result of FindLiveBeginning for that series.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_CELL_REPLACER_H_
