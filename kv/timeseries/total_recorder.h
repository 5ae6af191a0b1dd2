// Puts the running totals of commands with `by_identity` into their streams' chains [C-21] [C-24].
//
// A total never decides which stream a point belongs to. The caller has checked the point's time,
// and the limit of series. The class is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_TOTAL_RECORDER_H_
#define RASPUTIN_KV_TIMESERIES_TOTAL_RECORDER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// A fall becomes a new baseline once only lower totals have come for this long.
inline constexpr uint64_t kLastingFallMs = 5 * 60 * 1000;

class TotalRecorder {
 public:
  // Both arguments must outlive the recorder. See SeriesEditor for `baselines`.
  TotalRecorder(SelectedSeries* rows, std::vector<uint32_t>* baselines)
      : rows_(rows), baselines_(baselines) {}

  CellFate Record(CellPlace place, const storage::v1::RecordedCell& cell);

 private:
  using Neighbours = PointPlacer::Neighbours;

  // [C-58] How far a stream may have been counted.
  struct Past {
    uint64_t chain = 0;  // This chain's last point or point says so.
    TotalPoint last;
    bool is_own = false;  // `last` has a total of this stream, from which it can go on.
  };

  // [C-58] Returns whether older commands have found several writers behind the stream's identity.
  bool WasParted(const storage::v1::RecordedCell& cell);
  Neighbours Locate(const storage::v1::RecordedCell& cell, uint64_t time_ns);
  // Takes a point that is new to its stream, which has a start time. Returns nothing if it fits in.
  std::optional<CellFate> Admit(const storage::v1::RecordedCell& cell, TotalPoint* point,
                                Neighbours* around);
  // Returns the newest of `before` and the last points that older commands have left for the
  // stream.
  std::optional<Past> FindPast(const storage::v1::RecordedCell& cell,
                               const std::optional<TotalPoint>& before);
  // Takes a point that is later and lower than the last point of `chain`. If the fall has lasted,
  // it makes the fall's first point the stream's newest, and returns true.
  bool NoteFall(uint64_t chain, const storage::v1::RecordedCell& cell, uint64_t time_ns);
  // Returns false if there is no room.
  bool Put(CellPlace place, const storage::v1::RecordedCell& cell, TotalPoint point,
           const Neighbours& around);
  // Adds the growth of a stream's newest point to the plain values of a full cell.
  void CountInCell(CellPlace place, const storage::v1::RecordedCell& cell, uint64_t time_ns,
                   PointRole role, const Neighbours& around);

  SelectedSeries* const rows_;
  std::vector<uint32_t>* const baselines_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_TOTAL_RECORDER_H_
