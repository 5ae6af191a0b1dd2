// Applies the running totals of commands without `by_identity`, as 0.5.0 and 0.4.0 did [C-58].
//
// Each replica evaluates a command itself, so what this class writes must never change. It is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_REPLAY_TOTALS_H_
#define RASPUTIN_KV_TIMESERIES_REPLAY_TOTALS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/replay_shared_chain.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

class ReplayTotals {
 public:
  // Most relatives are in the head. A series of short-lived processes has very many rows.
  static constexpr size_t kRelativeRowsMax = 32;

  // Both arguments must outlive the object. See SeriesEditor for `baselines`.
  ReplayTotals(SelectedSeries* rows, std::vector<uint32_t>* baselines)
      : rows_(rows), baselines_(baselines) {}

  // Returns false if the point is left out.
  bool Record(CellPlace place, const storage::v1::RecordedCell& cell);

  // The rest serves fills [C-57]. This one decodes the last point into `total_before`.
  bool IsClosed(const StreamLastPoint& last_point);
  storage::v1::RunningTotal& total_before() { return total_before_; }
  void NoteLeaving(uint64_t time_ns, storage::v1::RunningTotal total);
  // Dissolves a shared chain from `from_ns` up to its point `last`. Returns nothing, and does
  // nothing, if cells lack the room, or it cannot go back even to `needed_ns`.
  std::optional<ReplaySharedChain::Dissolved> Dissolve(StreamLastPoint last, uint64_t from_ns,
                                                       uint64_t needed_ns);

 private:
  // [C-24] Returns false if there is no room for the point, or no chain that it fits.
  bool KeepPoint(CellPlace place, const storage::v1::RecordedCell& cell);
  // Takes a point that is new to its chain.
  bool PutPoint(CellPlace place, const storage::v1::RecordedCell& cell, uint64_t chain,
                TotalPoint point, const PointPlacer::Neighbours& around);
  // A shared chain keeps its points, whatever the mode of a stored command.
  bool HasSharedChain(const storage::v1::RecordedCell& cell);
  // [C-58] Returns the chain in which a point belongs, or nothing if it must be refused. Its total
  // names its stream as the guest.
  std::optional<uint64_t> ChooseChain(const TotalPoint& point,
                                      const storage::v1::RecordedCell& cell);
  // These work like ChooseChain. The first is for a sender identity without a shared chain, the
  // second for one whose chain is dissolved, and the third for a point from before the end of that
  // chain.
  std::optional<uint64_t> ChooseFirstChain(const TotalPoint& point);
  std::optional<uint64_t> GoApart(const TotalPoint& point, uint64_t closed_ns, uint32_t place);
  std::optional<uint64_t> ChooseBesideClosed(const TotalPoint& point);
  // Works like Dissolve for the point at `place` of the command, unless that has worked too long.
  bool Part(StreamLastPoint last, uint64_t from_ns, uint64_t needed_ns, uint32_t place);
  // Takes a late point that is too high for the shared chain. Returns whether to refuse it.
  bool Doubt(const TotalPoint& point, const StreamLastPoint& newest);
  // Takes a new point of a shared chain. Each stream but that of the newest point has a last point.
  void NoteGuests(uint64_t chain, uint64_t time_ns, const std::string& total);
  // Returns whether the command has had a point of another stream of this sender identity and
  // moment.
  bool IsOneOfMany(const TotalPoint& point);

  // [C-21] Counts the point without keeping it. Returns false if its stream has a newer one.
  bool CountPoint(CellPlace place, const storage::v1::RecordedCell& point, bool may_continue);
  // Returns the last point of another stream with this sender identity, and sets `total` to its
  // own.
  std::optional<StreamLastPoint> FindRelative(uint64_t stream, uint32_t sender_identity,
                                              storage::v1::RunningTotal* total);
  // Takes a point, decoded in `total_`, whose stream is new or superseded. Returns false, and does
  // nothing, unless it continues another stream or is continued by one.
  bool ContinueRelative(CellPlace place, const storage::v1::RecordedCell& point, uint64_t time_ns);

  SelectedSeries* const rows_;
  std::vector<uint32_t>* const baselines_;
  api::Histogram scratch_;
  storage::v1::RunningTotal total_;
  storage::v1::RunningTotal total_before_;
  // These are the sender identity, the series, the time and the stream of each point of the
  // command.
  std::set<std::tuple<uint32_t, absl::string_view, uint64_t, uint64_t>> offered_;
  size_t dissolving_work_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_REPLAY_TOTALS_H_
