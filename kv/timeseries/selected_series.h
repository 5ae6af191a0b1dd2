// Holds one series after the other for a command, and reads and writes its rows.
//
// It keeps the head, the last points of streams [C-21] and the count of series in step with the
// cells. Its users decide what the cells contain. After the first error it reads nothing, and
// Finish returns that error. The class is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SELECTED_SERIES_H_
#define RASPUTIN_KV_TIMESERIES_SELECTED_SERIES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "kv/engine/indexed_batch.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {

// What a command may store. Each includes those before it.
enum class SeriesFormat : uint8_t {
  kFirst,
  kNewest,  // Heads note their newest time.
  kPacked,  // Samples are packed.
  kPoints,  // Cells keep points.
};

// [C-57] These are the flags of a cell's row.
struct CellOrigin {
  bool is_filled = false;
  bool is_shared = false;
};

class SelectedSeries {
 public:
  // All arguments must outlive the object.
  SelectedSeries(const RangeScope& scope, uint64_t version, const CellLevels::List& levels,
                 SeriesFormat format, IndexedBatch* batch);

  // The bytes of `series` must outlive the object.
  void Select(absl::string_view series);
  absl::Status Finish();
  // Returns the number of series that have ended with their last cell.
  uint32_t removed() const { return removed_; }

  const RangeScope& scope() const { return scope_; }
  const IndexedBatch& batch() const { return *batch_; }
  const CellLevels& levels() const { return levels_; }
  SeriesCounts& counts() { return counts_; }
  uint64_t version() const { return version_; }
  uint64_t now_ms() const { return version_ >> 16; }
  bool IsDue(int level, uint64_t start_ms) const {
    return levels_.DueMs(level, start_ms) <= now_ms();
  }
  bool keeps_points() const { return format_ == SeriesFormat::kPoints; }
  // A series that has a packed cell goes on packing, whatever the format of a stored command.
  bool Packs() const { return format_ >= SeriesFormat::kPacked || head_.packed_until_ms != 0; }

  bool ok() const { return status_.ok(); }
  void Note(const absl::Status& status) { status_.Update(status); }
  // Notes damage unless the argument is true, and returns it.
  bool Expect(bool well_formed);

  absl::string_view series() const { return series_; }
  bool exists() const { return exists_; }
  // Its changes are saved if the series exists in the end.
  SeriesHead& head() { return head_; }

  std::string KeyOf(CellPlace place) const { return CellKey(series_, place.start_ms, place.level); }
  // Most values begin a new cell, so that the head is the only row that they read.
  bool IsNew(CellPlace place) const { return !exists_ || place.start_ms > head_.newest_ms; }
  std::optional<OwnedRow> Read(absl::string_view key);
  // Visits the cells that begin at `from_ms` or later.
  void ForEachCell(uint64_t from_ms, RowVisitor visit);
  // Gives the cell that is stored at `key`, or an empty one of that level.
  void Load(absl::string_view key, CellPlace place, api::Histogram* cell);
  void Write(absl::string_view key, CellPlace place, absl::string_view histogram,
             CellOrigin origin = {});
  void Delete(absl::string_view key);
  // This writes cells without changing the head.
  RowWriter& writer() { return writer_; }
  // [C-50] The times ascend.
  void AddSamples(int level, std::vector<api::Sample> samples);

  // Returns the newest last point of a stream, or null. It is valid until the next call.
  const StreamLastPoint* FindLastPoint(uint64_t stream);
  // `found` is the result of FindLastPoint. The last point forgets its fall.
  void SetLastPoint(const StreamLastPoint* found, uint64_t stream, uint64_t time_ns,
                    absl::string_view total);
  // Takes a stream whose last point is not in the head, and keeps it out of there.
  void SetLastPointInRow(uint64_t stream, uint64_t time_ns, absl::string_view total) {
    SetLastPoint(&row_last_point_, stream, time_ns, total);
  }
  void SetFall(const StreamLastPoint& found, StreamFall fall);
  // Returns a last point that `is_wanted` accepts, from the head or the first rows of streams.
  std::optional<StreamLastPoint> SearchLastPoints(
      absl::FunctionRef<bool(const StreamLastPoint&)> is_wanted, size_t rows_max);
  // Returns the last points of a cell, and the newest point of each of its chains.
  std::vector<api::LastPoint> ListLastPoints(const api::Histogram& cell);
  // Forgets the streams whose newest last points are in a cell that has expired.
  void DropLastPoints(absl::string_view histogram);

  // The result is valid until the points are flushed or discarded.
  PointPlacer& Placer();
  // Writes the cells that have got points. All other changes of cells must follow this.
  void FlushPoints();
  void FlushPointsIfMany() {
    if (placer_.has_value() && placer_->is_full()) FlushPoints();
  }
  void DiscardPoints();
  // [C-57] Says that further points are those of a fill, and no sender's.
  void BeginFill() { fills_ = true; }

 private:
  void SaveHead();
  void NoteNewest(uint64_t start_ms);
  void PutLastPointRow(const StreamLastPoint& last_point);
  // Deletes the rows of streams whose last points have expired, or else of all, among `rows_max`
  // rows.
  void DropStreams(uint64_t first_stream, size_t rows_max, bool only_expired);

  const RangeScope& scope_;
  const uint64_t version_;
  const CellLevels levels_;
  const SeriesFormat format_;
  IndexedBatch* const batch_;
  RowWriter writer_;
  SeriesCounts counts_;
  absl::Status status_;
  bool fills_ = false;
  uint32_t removed_ = 0;
  StreamLastPoint row_last_point_;
  // These describe the selected series.
  absl::string_view series_;
  bool exists_ = false;
  bool has_deleted_ = false;  // The series may have lost its last cell.
  SeriesHead head_;
  std::string saved_head_;  // The payload of its row, if it has one.
  std::optional<PointPlacer> placer_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SELECTED_SERIES_H_
