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

  // Lets heads take the format that needs cluster version 7.
  void UseNewFormat() { new_format_ = true; }
  // Lets samples be packed, which needs cluster version 11.
  void UsePacking() { new_format_ = packs_ = true; }
  // Lets cells keep points, which needs cluster version 14.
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

  // The chain in which a saved stream may have gone on since the loss.
  struct Successor {
    StreamMark newest;
    // The saved point for that chain. A relative has none, because it may be another process.
    std::optional<api::Mark> link;
  };

  struct GuestPoint {
    uint32_t guest;
    uint64_t time_ns;
    bool follows_cut = false;
  };

  struct Guests {
    std::map<uint32_t, uint64_t> chains;  // The shared chains, by the guest of their newest point.
    std::set<uint32_t> parted;            // These may have left such a chain.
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
  // `found` is the result of FindMark.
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
  bool CountPoint(CellPlace place, const storage::v1::RecordedCell& point);
  // Returns false, and does nothing, if the stored cell cannot keep what the command asks for.
  bool Replace(CellPlace place, absl::string_view histogram,
               const storage::v1::RecordCommand& command);
  // [C-57] Returns the origin of a cell once a fill has replaced it, or nullopt if that would lose
  // or double what a sender has recorded.
  std::optional<Origin> OriginAfterFill(absl::string_view key, absl::string_view histogram);
  // Returns the newest point of each stream in `scratch_`.
  std::vector<api::Mark> ListMarks();
  // A packed cell proves the cluster version, of which the command's sender may not have heard.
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
  // Returns the stream in whose chain a point belongs, and notes in `total` if that is another's.
  uint64_t ChooseChain(uint64_t stream, storage::v1::RunningTotal* total);
  // Returns whether the command has had points of two other streams of this lineage and moment.
  bool IsOneOfMany(const TotalPoint& point);
  // Returns whether the point's stream has a later one among the last points of a shared chain.
  bool HasLaterPoint(uint64_t chain, const TotalPoint& point);
  // Returns the last points of a chain, beginning with the newest.
  const std::vector<GuestPoint>& ListRecentPoints(const StreamMark& newest);
  // Takes the point with which a stream leaves a shared chain. If another stream has counted from
  // its last point there, it takes that back and returns that last point.
  std::optional<TotalPoint> Disentangle(uint64_t chain, const TotalPoint& point);
  // Returns a mark that `is_wanted` accepts, from the head or the first rows of streams.
  std::optional<StreamMark> SearchMarks(absl::FunctionRef<bool(const StreamMark&)> is_wanted,
                                        size_t rows_max);
  PointPlacer& Placer();
  // Writes the cells that have got points. All other changes of the series must follow this.
  void FlushPoints();

  // Takes the newest points of a restored cell. With `links`, later points count from them.
  void RestoreMarks(const std::vector<api::Mark>& marks, bool links);
  // Gives the newest point of a restored cell to a later one of a live sender.
  void LinkRestored(const api::Mark& restored, const StreamMark& newest);
  // It reads all marks of the series once.
  const Guests& ListGuests();
  // Returns the shared chain whose newest point is of this guest, or 0.
  uint64_t ChainOfGuest(uint32_t guest);
  // [C-57] If there is one, a fill must not restore the mark, or the stream's next point would
  // count all that has grown since the loss again.
  std::optional<Successor> FindSuccessor(const api::Mark& restored);
  // Finds the next point of a shared chain if it is surely of another process than `restored`,
  // which is one of the cell's `marks`.
  std::optional<PointPlacer::Neighbours> FindUsurper(const api::Mark& restored,
                                                     const std::vector<api::Mark>& marks);
  // Returns whether a relative of one of a cell's streams has counted from zero since the loss.
  bool MayBeCountedAgain(const std::vector<api::Mark>& marks);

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
  // These are the lineage, the series, the time and the guest of each point of the command.
  std::set<std::tuple<uint32_t, absl::string_view, uint64_t, uint32_t>> offered_;
  // The keys have the series and the chain.
  std::map<std::pair<absl::string_view, uint64_t>, std::vector<GuestPoint>> recent_points_;
  // These describe the selected series.
  absl::string_view series_;
  bool exists_ = false;
  bool has_deleted_ = false;  // The series may have lost its last cell.
  SeriesHead head_;
  std::optional<PointPlacer> placer_;
  std::optional<Guests> guests_;
  std::string saved_head_;  // The payload of its row, if it has one.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_EDITOR_H_
