// Changes the cells of one series after the other, for one command.
//
// It keeps the heads, the marks of streams [C-21] and the count of series in step with the cells.
// After the first error it reads nothing, and Finish returns that error. The class is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/histogram.h"
#include "kv/engine/indexed_batch.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_rows.h"
#include "kv/timeseries/shared_chain.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// Returns a fate if the cell is too old or too far ahead.
std::optional<CellFate> RefuseTime(const CellLevels& levels, const storage::v1::RecordedCell& cell,
                                   uint64_t now_ms, uint64_t unconfirmed_ms);

class SeriesEditor {
 public:
  // All arguments must outlive the editor.
  SeriesEditor(const RangeScope& scope, uint64_t version, const CellLevels::List& levels,
               IndexedBatch* batch);

  // Each of these three modes includes those before it. The others serve only stored commands.
  // Lets heads note their newest time.
  void UseNewFormat() { new_format_ = true; }
  // Lets samples be packed.
  void UsePacking() { new_format_ = packs_ = true; }
  // Lets cells keep points.
  void UsePoints() { new_format_ = packs_ = keeps_points_ = true; }
  // [C-57] Lets a roll-up move the cells that a fill has written up to this version.
  void MoveFilledUntil(uint64_t version) { moves_filled_until_ = version; }
  SeriesCounts& counts() { return counts_; }
  uint32_t removed() const { return removed_; }
  // Returns the places of the first totals of OTLP that have values and are only baselines [C-21].
  const std::vector<uint32_t>& baselines() const { return baselines_; }

  // The bytes of `series` must outlive the editor.
  void Select(absl::string_view series);
  // Selects the cell's series by itself.
  CellFate Record(const storage::v1::RecordCommand& command, const storage::v1::RecordedCell& cell);
  // Returns whether the selected series has no due cell left.
  bool RollUp(int64_t* rows_left, storage::v1::RollUpResult* result);
  absl::Status Finish();

 private:
  // [C-57] These are the flags of RowHeader.
  struct Origin {
    bool is_filled = false;
    bool is_shared = false;
  };

  // [C-57] The newest point of a chain in a saved cell. Its total names its stream as the guest.
  struct SavedPoint {
    bool is_shared() const { return chain == ChainOfLineage(point.total.lineage()); }

    uint64_t chain = 0;
    TotalPoint point;
    uint64_t counted_ns = 0;  // The cell's plain values have counted the stream up to this time.
    std::optional<TotalPoint> first = std::nullopt;  // The first point that counts.
    uint64_t counts_from_ns = 0;                     // The time of the one before that.
    bool has_relative = false;  // The cell counts several streams of its lineage apart.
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

  // Most relatives are in the head. A series of short-lived processes has very many rows.
  static constexpr size_t kRelativeRowsMax = 32;

  struct DueCell {
    uint64_t start_ms;
    int level;
    std::string histogram;
  };

  uint64_t now_ms() const { return version_ >> 16; }
  bool IsDue(int level, uint64_t start_ms) const {
    return levels_.DueMs(level, start_ms) <= now_ms();
  }
  bool Expect(bool well_formed);
  std::optional<OwnedRow> Read(absl::string_view key);
  // Visits the cells of the selected series that begin at `from_ms` or later.
  void ForEachCell(uint64_t from_ms, RowVisitor visit);
  void SaveHead();
  void NoteNewest(uint64_t start_ms);
  // Most values begin a new cell, so that the head is the only row that they read.
  bool IsNew(CellPlace place) const { return !exists_ || place.start_ms > head_.newest_ms; }

  // Returns the newest mark of a stream, or null. It is valid until the next call.
  const StreamMark* FindMark(uint64_t stream);
  // `found` is the result of FindMark. With `&row_mark_` instead of null, a new mark gets a row.
  void SetMark(const StreamMark* found, uint64_t stream, uint64_t time_ns, absl::string_view total);
  // Forgets the streams whose newest marks are in a cell that has expired.
  void DropMarks(absl::string_view histogram);
  // Deletes the rows of streams whose marks have expired, or else of all, among `rows_max` rows.
  void DropStreams(uint64_t first_stream, size_t rows_max, bool only_expired);

  void Write(absl::string_view key, CellPlace place, absl::string_view histogram) {
    Write(key, place, histogram, Origin());
  }
  void Write(absl::string_view key, CellPlace place, absl::string_view histogram, Origin origin);
  // Puts the cell that is stored at `key`, or an empty one of that level, into `scratch_`.
  void Load(absl::string_view key, CellPlace place);
  void Add(CellPlace place, absl::string_view histogram);
  // Works like Add for a cell of a later level, but leaves out samples that a due cell still has.
  void AddLate(CellPlace place, const storage::v1::RecordedCell& cell);
  // [C-21] Counts the point without keeping it. Returns false if its stream has a newer one.
  bool CountPoint(CellPlace place, const storage::v1::RecordedCell& point, bool may_continue);
  // Returns false, and does nothing, if the stored cell cannot keep what the command asks for.
  bool Replace(CellPlace place, absl::string_view histogram,
               const storage::v1::RecordCommand& command);
  // [C-57] Returns the origin of a cell once a fill has replaced it, or nullopt if that would lose
  // or double what a sender has recorded.
  std::optional<Origin> OriginAfterFill(absl::string_view key, absl::string_view histogram);
  // Returns the newest point of each stream in `scratch_`.
  std::vector<api::Mark> ListMarks();
  // A series that has a packed cell goes on packing, whatever the mode of a stored command.
  bool Packs() const { return packs_ || head_.packed_until_ms != 0; }
  // [C-50] The times ascend.
  void AddSamples(int level, std::vector<api::Sample> samples);
  void AddPiece(const storage::v1::LaneRun& run, absl::string_view packed);
  // Returns the mark of another stream with this lineage, and sets `total` to its own.
  std::optional<StreamMark> FindRelative(uint64_t stream, uint32_t lineage,
                                         storage::v1::RunningTotal* total);
  // Takes a point, decoded in `total_`, whose stream is new or superseded. Returns false, and does
  // nothing, unless it continues another stream or is continued by one.
  bool ContinueRelative(CellPlace place, const storage::v1::RecordedCell& point, uint64_t time_ns);
  // Returns false, and does nothing, if the sum at its time is unknown.
  bool AddShare(const storage::v1::RecordedCell& point);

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
  // These work like ChooseChain. The first is for a lineage without a shared chain, the second for
  // one whose chain is dissolved, and the third for a point from before the end of that chain.
  std::optional<uint64_t> ChooseFirstChain(const TotalPoint& point);
  std::optional<uint64_t> GoApart(const TotalPoint& point, uint64_t closed_ns, uint32_t place);
  std::optional<uint64_t> ChooseBesideClosed(const TotalPoint& point);
  // Works like Dissolve for the point at `place` of the command, unless that has worked too long.
  bool Part(StreamMark last, uint64_t from_ns, uint64_t needed_ns, uint32_t place);
  // Takes a late point that is too high for the shared chain. Returns whether to refuse it.
  bool Doubt(const TotalPoint& point, const StreamMark& newest);
  // Takes a new point of a shared chain. Each stream but that of the newest point has a mark.
  void NoteGuests(uint64_t chain, uint64_t time_ns, const std::string& total);
  void NoteLeaving(uint64_t time_ns, storage::v1::RunningTotal total);
  // Returns whether the command has had a point of another stream of this lineage and moment.
  bool IsOneOfMany(const TotalPoint& point);
  bool IsClosed(const StreamMark& mark);
  // Dissolves a shared chain from `from_ns` up to its point `last`. Returns nothing, and does
  // nothing, if cells lack the room, or it cannot go back even to `needed_ns`.
  std::optional<SharedChain::Dissolved> Dissolve(StreamMark last, uint64_t from_ns,
                                                 uint64_t needed_ns);
  // Returns a mark that `is_wanted` accepts, from the head or the first rows of streams.
  std::optional<StreamMark> SearchMarks(absl::FunctionRef<bool(const StreamMark&)> is_wanted,
                                        size_t rows_max);
  PointPlacer& Placer();
  // Writes the cells that have got points. All other changes of the series must follow this.
  void FlushPoints();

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
  void RestoreMark(const StreamMark& mark);
  // Gives a mark to each stream that another follows in the shared chains of a restored cell.
  void RestoreGuests(absl::string_view points);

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

  const RangeScope& scope_;
  const uint64_t version_;
  const CellLevels levels_;
  IndexedBatch* const batch_;
  RowWriter writer_;
  SeriesCounts counts_;
  absl::Status status_;
  bool new_format_ = false;
  bool packs_ = false;
  bool keeps_points_ = false;
  bool fills_ = false;  // The command is that of a fill.
  uint64_t moves_filled_until_ = 0;
  uint32_t removed_ = 0;
  std::vector<uint32_t> baselines_;
  api::Histogram scratch_;
  storage::v1::RunningTotal total_;
  storage::v1::RunningTotal total_before_;
  StreamMark row_mark_;
  // These are the lineage, the series, the time and the stream of each point of the command.
  std::set<std::tuple<uint32_t, absl::string_view, uint64_t, uint64_t>> offered_;
  size_t dissolving_work_ = 0;
  // These describe the selected series.
  absl::string_view series_;
  bool exists_ = false;
  bool has_deleted_ = false;  // The series may have lost its last cell.
  SeriesHead head_;
  std::optional<PointPlacer> placer_;
  std::optional<FirstPoints> first_points_;
  std::string saved_head_;  // The payload of its row, if it has one.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_
