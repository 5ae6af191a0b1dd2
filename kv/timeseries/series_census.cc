// See series_census.h.

#include "kv/timeseries/series_census.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_deletion.h"
#include "kv/timeseries/series_filter.h"
#include "kv/timeseries/series_rows.h"
#include "kv/timeseries/series_walk.h"

namespace rasputin::kv {
namespace {

class CensusVisitor final : public SeriesWalk::Visitor {
 public:
  using Move = SeriesWalk::Move;

  CensusVisitor(SeriesWalk* walk, uint64_t now_ms) : walk_(walk), now_ms_(now_ms) {}

  Move OnHead(absl::string_view payload) override {
    const absl::StatusOr<SeriesHead> head = SeriesHead::Decode(payload);
    if (!head.ok()) return walk_->Damaged();
    ++series_;
    if (IsDue(head->DueMs(walk_->levels()))) walk_->page().add_rows()->set_key(walk_->series());
    if (IsLive(head->newest_ms)) walk_->page().add_live_series(walk_->series());
    return Move::kNextSeries;
  }

  Move OnCell(absl::string_view, CellPlace, absl::string_view) override {
    return Move::kNextSeries;
  }

  Move OnDeleted(absl::string_view payload) override {
    const std::optional<StreamLastPoint> last_point = StreamLastPoint::Decode(payload);
    if (!last_point.has_value()) return walk_->Damaged();
    if (IsDue(KeptUntilMs(*last_point))) walk_->page().add_deleted_series(walk_->series());
    return Move::kNextSeries;
  }

  void OnEnd() override {
    walk_->page().set_series(series_);
    walk_->page().set_due_ms(due_ms_);
  }

 private:
  bool IsDue(uint64_t due_ms) {
    due_ms_ = std::min(due_ms_, due_ms);
    return due_ms <= now_ms_;
  }

  // A head without a newest time has had no value since cluster version 7.
  bool IsLive(uint64_t newest_ms) const {
    if (newest_ms == kNeverMs) return false;
    const CellLevels& levels = walk_->levels();
    const int level = levels.LevelFor(newest_ms, now_ms_);
    return level < levels.size() && newest_ms + levels.IntervalMs(level) + kSeriesLiveMs > now_ms_;
  }

  SeriesWalk* const walk_;
  const uint64_t now_ms_;
  uint64_t series_ = 0;
  uint64_t due_ms_ = kNeverMs;
};

}  // namespace

absl::StatusOr<Outcome> ReadSeriesCensus(const RangeScope& scope,
                                         const storage::v1::TimeseriesRead& read,
                                         const Engine& engine) {
  SeriesFilter all = *SeriesFilter::Make({}, /*prometheus_names=*/false);
  SeriesWalk walk(scope, read, {}, &all);
  if (absl::Status status = ReadSeriesCounts(scope, engine, &walk.page()); !status.ok())
    return status;
  if (read.kind() == storage::v1::TimeseriesRead::KIND_COUNTS)
    return Outcome{OutcomeCode::kOk, absl::Cord(walk.page().SerializeAsString()), {}};
  CensusVisitor visitor(&walk, read.now_ms());
  return walk.Run(engine, &visitor);
}

}  // namespace rasputin::kv
