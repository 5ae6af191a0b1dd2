// Finds the place of each cumulative point among those that one series has [C-24].
//
// Points may come in any order. The placer keeps the cells that it has changed until Finish, so
// nothing else may write the series meanwhile. It is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_POINT_PLACER_H_
#define RASPUTIN_KV_TIMESERIES_POINT_PLACER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/key.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/cell_chains.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/sample_placing.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {

// A sender with a coarse clock gives one time to points that follow each other closely. This many
// of them may grow, and each gets the next nanosecond.
inline constexpr uint64_t kEqualTimesMax = 1000;

class PointPlacer {
 public:
  // The points of a stream around one time.
  struct Neighbours {
    std::optional<TotalPoint> before;
    std::optional<TotalPoint> same;
    std::optional<TotalPoint> after;  // It counts, and must learn of a new point before it.
    CellPlace after_place;
    // A cell without points has counted the stream beyond this time, but maybe not from before it.
    bool is_before_counted = false;
    bool is_counted = false;
  };

  struct Cell {
    api::Histogram rest;  // It has all but the points.
    CellChains chains;
    RowHeader header;
    bool is_changed = false;
  };
  // Returns false to stop.
  using Visitor = absl::FunctionRef<bool(CellPlace, Cell*)>;

  // All arguments must outlive the placer. `head` is null if the series has no cell.
  PointPlacer(const RangeScope& scope, uint64_t version, const CellLevels& levels,
              const IndexedBatch& batch, absl::string_view series, const SeriesHead* head)
      : scope_(scope),
        version_(version),
        levels_(levels),
        batch_(batch),
        series_(series),
        head_(head) {}

  // Returns whether Finish should be called to free memory. The cells that were read before the
  // first call do not count, because the next point may need them again.
  bool is_full();
  // Returns the load of the cells that it has read.
  size_t load() const { return load_; }
  // `newest` is the stream's last point, or null. Nothing has to be read for a point behind it.
  Neighbours Locate(uint64_t stream, uint64_t time_ns, const StreamLastPoint* newest);
  // Works like Locate for a point that counts nothing, and so needs no neighbours.
  Neighbours FindSame(uint64_t stream, uint64_t time_ns);
  // Works like Locate, but finds a point before the time only together with one after it.
  Neighbours FindNext(uint64_t stream, uint64_t time_ns);
  // Puts the point into the cell of this level, or else of a finer one. Returns false, and does
  // nothing, if they are all full.
  bool Insert(uint64_t stream, TotalPoint point, const Neighbours& around, int level,
              absl::string_view unit);
  // Gives a copy of the point to the one after it, which moves to a finer level if its cell is
  // full. Returns false if they are all full.
  bool Link(uint64_t stream, const TotalPoint& point, const Neighbours& around);
  const CellLevels& levels() const { return levels_; }
  // The cell is valid as long as the placer.
  Cell& Open(CellPlace place);
  // Visits those cells with the stream that end after `from_ms` and begin by `*until_ms`, in order.
  void ForEachCell(uint64_t stream, uint64_t from_ms, const uint64_t* until_ms, Visitor visit);
  // Adds the changed cells. An error means an engine failure or damage [H-18].
  absl::Status Finish(std::vector<PlacedCell>* changed);
  // [C-57] Returns the header that the row of a changed cell had.
  RowHeader HeaderOf(CellPlace place) const {
    return cells_.at({place.start_ms, place.level}).header;
  }

 private:
  using Key = std::pair<uint64_t, int>;  // The beginning and the level.

  Cell& Keep(CellPlace place, const RowView& row);
  // Looks at no cell that begins after `until_ms`.
  void FindAfter(uint64_t stream, uint64_t time_ns, uint64_t until_ms, Neighbours* around);
  // Returns the beginning of the last block between these times that has the stream, or `from_ms`.
  uint64_t FindLastBlock(uint64_t stream, uint64_t from_ms, uint64_t end_ms);
  void FindBefore(uint64_t stream, uint64_t time_ns, Neighbours* around);

  const RangeScope& scope_;
  const uint64_t version_;
  const CellLevels& levels_;
  const IndexedBatch& batch_;
  const absl::string_view series_;
  const SeriesHead* const head_;
  std::map<Key, Cell> cells_;
  size_t load_ = 0;  // That of the cells when they were read.
  std::optional<size_t> first_load_;
  absl::Status status_;
};

// Returns the newest point that the cell has counted without keeping its points [C-21].
std::optional<TotalPoint> CountedPointOf(const api::Histogram& cell, uint64_t stream);
// Returns whether the point would make a total fall more often than it does without it.
bool AddsReset(const TotalPoint& point, const PointPlacer::Neighbours& around);
// [C-23] Returns whether only the last point is left of the points around it, which have counted
// what this one has. An old point is no delayed copy but a backfill.
bool IsAmongDeleted(const TotalPoint& point, const PointPlacer::Neighbours& around,
                    const StreamLastPoint* newest, uint64_t now_ms);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_POINT_PLACER_H_
