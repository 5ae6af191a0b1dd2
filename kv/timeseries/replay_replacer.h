// Applies fills [C-57], and the replacements of commands without `by_identity`, as 0.5.0 did.
//
// Each replica evaluates a command itself, so what this class writes must never change. It is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_REPLAY_REPLACER_H_
#define RASPUTIN_KV_TIMESERIES_REPLAY_REPLACER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/replay_totals.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

class ReplayReplacer {
 public:
  // Both arguments must outlive the object.
  ReplayReplacer(SelectedSeries* rows, ReplayTotals* totals) : rows_(rows), totals_(totals) {}

  // Returns false, and does nothing, if the stored cell cannot keep what the command asks for.
  bool Replace(CellPlace place, absl::string_view histogram,
               const storage::v1::RecordCommand& command);

 private:
  // [C-57] The newest point of a chain in a saved cell. Its total names its stream as the guest.
  struct SavedPoint {
    bool is_shared() const { return chain == ChainOfSender(point.total.lineage()); }

    uint64_t chain = 0;
    TotalPoint point;
    uint64_t counted_ns = 0;  // The cell's plain values have counted the stream up to this time.
    std::optional<TotalPoint> first = std::nullopt;  // The first point that counts.
    uint64_t counts_from_ns = 0;                     // The time of the one before that.
    bool has_relative = false;  // The cell counts several streams of its sender identity apart.
    // The rest is the plan of a fill.
    uint64_t shared = 0;  // The stream may have gone on in this chain since the loss.
    std::optional<TotalPoint> late = std::nullopt;  // `first` must count from this live point.
    std::optional<TotalPoint> link = std::nullopt;  // The next point of `shared` counts from this.
    bool dissolves = false;
  };

  // These describe the first live point of each shared chain.
  struct FirstPoints {
    std::map<uint64_t, uint64_t> chains;  // By the stream of that point.
    std::vector<TotalPoint> from_zero;
  };

  // [C-57] Returns the origin of a cell once a fill has replaced it, or nullopt if that would lose
  // or double what a sender has recorded.
  std::optional<CellOrigin> OriginAfterFill(absl::string_view key, absl::string_view histogram);
  // [C-57] Returns the stream's last point after `from_ns` and up to `to_ns` that counts or
  // has counted, in a cell that a sender has written. It leaves out the cell `except`.
  std::optional<TotalPoint> FindLive(uint64_t stream, uint64_t from_ns, uint64_t to_ns,
                                     std::optional<CellPlace> except);
  // [C-58] Dissolves the live chains that a saved cell has void. Returns false if that fails.
  bool PartSavedSenders(absl::string_view histogram);
  // Lists the streams of the cell in `scratch_`.
  std::vector<SavedPoint> ListSaved();
  // [C-57] These plan how the saved points of that cell are joined to live ones. They return false
  // if something would count twice.
  bool PlanFill(CellPlace place, std::vector<SavedPoint>* all);
  bool PlanBesideLate(CellPlace place, SavedPoint* saved);
  bool PlanLink(CellPlace place, const std::vector<SavedPoint>& all, SavedPoint* saved);
  // Returns whether the chain seems to have had a saved cell with these times already.
  bool WasSeen(uint64_t chain, uint64_t first_ns, uint64_t last_ns);
  // Returns the shared chain that the saved stream may have gone on in, or 0.
  uint64_t FindSharedChain(const SavedPoint& saved);
  // It reads the cells from this time on, once for each series.
  const FirstPoints& ListFirstPoints(uint64_t from_ns);
  bool MayBeCountedAgain(const SavedPoint& saved, const std::vector<SavedPoint>& all);
  bool HasLivingRelative(const SavedPoint& saved, const std::vector<SavedPoint>& all);
  void SupersedeIfContinued(const SavedPoint& saved);
  // Lets live points count from a saved one whose cell is written. Returns false if the cells lack
  // the room for that.
  bool JoinLiveStreams(const SavedPoint& saved);
  // Gives a copy of the point to the next one of the chain. Returns false if there is no room.
  bool LinkRestored(uint64_t chain, TotalPoint point);
  void RestoreLastPoint(const StreamLastPoint& last_point);
  // Gives a last point to each stream that another follows in the shared chains of a restored cell.
  void RestoreGuests(absl::string_view points);

  SelectedSeries* const rows_;
  ReplayTotals* const totals_;
  bool fills_ = false;
  api::Histogram scratch_;
  absl::string_view series_;  // That of `first_points_`.
  std::optional<FirstPoints> first_points_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_REPLAY_REPLACER_H_
