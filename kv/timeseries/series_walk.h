// Visits the rows of one page of a range's series, and ends the page after a bounded amount of
// work.
//
// A visitor makes the page's rows. It sees only the heads and cells of series that the filter
// admits. An error status means an engine failure or damage [H-18]. The class is not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_WALK_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_WALK_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/label_index.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/piece_overlay.h"
#include "kv/timeseries/series_filter.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// A page that cannot end within a block is refused beyond this size.
inline constexpr uint64_t kSeriesPageBytesMax = 12 << 20;

class SeriesWalk {
 public:
  enum class Move : uint8_t { kNextRow, kToSpan, kToTime, kNextSeries, kNextMetric, kStop };

  class Visitor {
   public:
    virtual ~Visitor() = default;
    // The walk has come to another series, which the filter has judged.
    virtual void OnSeries(bool /*admitted*/) {}
    // A page may begin behind the head, and a read of the past may not see it.
    virtual Move OnHead(absl::string_view /*payload*/) { return Move::kToSpan; }
    virtual Move OnCell(absl::string_view key, CellPlace place, absl::string_view payload) = 0;
    // The series has only the rows of streams left, and this is the first.
    virtual Move OnDeleted(absl::string_view /*payload*/) { return Move::kNextSeries; }
    // The walk has ended without a failure, and the page has its `resume_key`.
    virtual void OnEnd() {}
  };

  // The cells that end after `from_ms` and begin before `to_ms`. A `to_ms` of 0 means no end.
  struct Span {
    uint64_t from_ms = 0;
    uint64_t to_ms = 0;
  };

  // All must outlive the object.
  SeriesWalk(const RangeScope& scope, const storage::v1::TimeseriesRead& read, Span span,
             SeriesFilter* filter);

  // Returns the encoded page, or a refusal. It may be called once.
  absl::StatusOr<Outcome> Run(const Engine& engine, Visitor* visitor);

  // The rest is for the visitor.
  const storage::v1::TimeseriesRead& read() const { return read_; }
  storage::v1::TimeseriesPage& page() { return page_; }
  const std::string& series() const { return series_; }
  const SeriesFilter& filter() const { return *filter_; }
  const CellLevels& levels() const { return levels_; }
  // Returns the move that leaves a cell outside of the span, or nullopt for one within it.
  std::optional<Move> Leave(CellPlace place);
  bool EndsAfter(CellPlace place, uint64_t time_ms) const;
  // Returns the move to the first cell of the series that begins at this time or later.
  Move ToTime(uint64_t time_ms);
  // Returns whether a cell of the series begins in [from_ms, to_ms), and has at least that version.
  bool HasCellIn(uint64_t from_ms, uint64_t to_ms, uint64_t version_min = 0);
  void Charge(uint64_t steps) { steps_ += steps; }
  // The page ends at the next place where it can.
  void Fill();
  // These return kStop.
  Move Refuse(std::string message);
  Move Damaged();

 private:
  enum class Step : uint8_t { kNext, kSeek, kStop };

  // A few steps are cheaper than a seek. A probe remembers whether they were enough of late.
  struct Probe {
    uint32_t misses = 0;
  };

  void WalkNewest();
  void WalkPast();
  // Visits a stored row, after the rows of pieces that come before it.
  Step Offer(absl::string_view key, absl::string_view payload);
  // Visits the rows of pieces before `key`. Returns the last step that they ask for.
  Step OfferPieces(absl::string_view key);
  // Passes the series that the label index rules out.
  void SkipByIndex();
  // Ends the page if it is full, and if the next one can begin between the last row and `key`.
  bool EndsBefore(absl::string_view key);
  bool NeedsWholeBlocks() const;
  // Takes the present cell, and marks the page if growth may have moved from it to an earlier page.
  void CheckLatePoints(absl::string_view payload);
  Step Visit(absl::string_view key, absl::string_view payload);
  // Returns nullopt if the row is for the visitor.
  std::optional<Step> EnterSeries(absl::string_view key, absl::string_view payload);
  // Returns the move from a head to the first place where a cell of the span can begin.
  Move ToFirstCell(absl::string_view payload);
  Step Follow(Move move);
  // Begins to go to `target_`.
  Step Jump(Probe* probe);

  const RangeScope& scope_;
  const storage::v1::TimeseriesRead& read_;
  const Span span_;
  SeriesFilter* const filter_;
  const CellLevels levels_;
  const absl::string_view start_;
  absl::string_view end_;
  const Engine* engine_ = nullptr;
  Visitor* visitor_ = nullptr;
  PieceOverlay overlay_;
  std::optional<LabelIndexReader> index_;
  uint32_t refusals_ = 0;  // The filter has refused this many series.

  std::string last_key_;  // The last row that was visited, or else the start.
  std::string series_;    // Its series.
  uint64_t version_ = 0;  // That of the last row of the newest state.
  uint64_t steps_ = 1;

  uint64_t time_ms_ = 0;    // Move::kToTime goes here.
  std::string target_;      // No row before this key is visited any more.
  Probe* probe_ = nullptr;  // While this is set, rows before `target_` are passed.
  uint32_t passes_left_ = 0;
  Probe span_probe_;
  Probe series_probe_;
  Probe filter_probe_;

  storage::v1::TimeseriesPage page_;
  absl::Status status_;
  std::optional<Outcome> refusal_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_WALK_H_
