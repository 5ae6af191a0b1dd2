// Adds plain values, samples [C-50] and the shares of gauges to the selected series.
//
// The caller has checked their times, and the limit of series. The class is deterministic, and not
// thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_VALUE_RECORDER_H_
#define RASPUTIN_KV_TIMESERIES_VALUE_RECORDER_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

class ValueRecorder {
 public:
  // `rows` must outlive the recorder.
  explicit ValueRecorder(SelectedSeries* rows) : rows_(rows) {}

  // Adds the cell's histogram. `time_ms` is its time, or that of the command if it has none.
  void Record(CellPlace place, uint64_t time_ms, const storage::v1::RecordedCell& cell);
  // Takes an encoded cell.
  void AddSamplesOf(int level, absl::string_view histogram);
  // [C-53] Takes the samples of a handover.
  void AddPiece(const storage::v1::LaneRun& run, absl::string_view packed);
  // Returns false, and does nothing, if the sum at its time is unknown.
  bool AddShare(const storage::v1::RecordedCell& point);

 private:
  void Add(CellPlace place, absl::string_view histogram);
  // Works like Add for a cell of a later level, but leaves out samples that a due cell still has.
  void AddLate(CellPlace place, const storage::v1::RecordedCell& cell);

  SelectedSeries* const rows_;
  api::Histogram scratch_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_VALUE_RECORDER_H_
