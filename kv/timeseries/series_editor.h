// Decides what becomes of each cell of one Record command.
//
// It refuses cells for their time or for the limit of series, and hands the others to the class
// that stores their kind. The class is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/timeseries/cell_replacer.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/replay_replacer.h"
#include "kv/timeseries/replay_totals.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_rows.h"
#include "kv/timeseries/total_recorder.h"
#include "kv/timeseries/value_recorder.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// Returns a fate if the cell is too old or too far ahead.
std::optional<CellFate> RefuseTime(const CellLevels& levels, const storage::v1::RecordedCell& cell,
                                   uint64_t now_ms, uint64_t unconfirmed_ms);

class SeriesEditor {
 public:
  // `rows` must outlive the editor. The caller finishes it.
  explicit SeriesEditor(SelectedSeries* rows) : rows_(rows) {}
  SeriesEditor(const SeriesEditor&) = delete;
  SeriesEditor& operator=(const SeriesEditor&) = delete;

  // Selects the cell's series, whose bytes must outlive `rows`.
  CellFate Record(const storage::v1::RecordCommand& command, const storage::v1::RecordedCell& cell);
  // Returns the places of the first totals of OTLP that have values and are only baselines [C-21].
  const std::vector<uint32_t>& baselines() const { return baselines_; }

 private:
  bool Replace(const storage::v1::RecordCommand& command, const storage::v1::RecordedCell& cell);
  bool ReplayTotal(CellPlace place, const storage::v1::RecordedCell& cell);
  ReplayTotals& Replay();

  SelectedSeries* const rows_;
  std::vector<uint32_t> baselines_;
  ValueRecorder values_{rows_};
  TotalRecorder totals_{rows_, &baselines_};
  // Most commands need none of these.
  std::optional<CellReplacer> replacer_;
  std::optional<ReplayTotals> replay_totals_;
  std::optional<ReplayReplacer> replay_replacer_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_
