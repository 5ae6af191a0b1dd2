// See series_page.h.

#include "kv/timeseries/series_page.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "google/protobuf/arena.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/label_index.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/piece_overlay.h"
#include "kv/timeseries/point_page.h"
#include "kv/timeseries/series_census.h"
#include "kv/timeseries/series_filter.h"
#include "kv/timeseries/series_rows.h"
#include "kv/timeseries/series_walk.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::TimeseriesRead;
using WalkMove = SeriesWalk::Move;

// As public messages, the cells of such a page still fit into one Record.
constexpr uint64_t kCellPageBytesMax = 384 << 10;
// The search for a recent cell of a metric ends after this many series.
constexpr int kSeriesOfMetricMax = 32;

// Makes the rows of KIND_CELLS.
class CellList final : public SeriesWalk::Visitor {
 public:
  explicit CellList(SeriesWalk* walk) : walk_(walk) {}

  WalkMove OnHead(absl::string_view) override { return WalkMove::kNextRow; }

  WalkMove OnCell(absl::string_view key, CellPlace, absl::string_view payload) override {
    storage::v1::TimeseriesRow* const row = walk_->page().add_rows();
    row->set_key(std::string(key));
    row->set_histogram(std::string(payload));
    bytes_ += key.size() + payload.size();
    if (static_cast<size_t>(walk_->page().rows_size()) == api::kRecordCellsMax ||
        bytes_ >= kCellPageBytesMax) {
      walk_->Fill();
    }
    return WalkMove::kNextRow;
  }

 private:
  SeriesWalk* const walk_;
  uint64_t bytes_ = 0;
};

// Makes the rows of KIND_SERIES.
class SeriesList final : public SeriesWalk::Visitor {
 public:
  explicit SeriesList(SeriesWalk* walk) : walk_(walk) {}

  WalkMove OnHead(absl::string_view) override {
    walk_->page().add_rows()->set_key(walk_->series());
    return WalkMove::kNextSeries;
  }

  WalkMove OnCell(absl::string_view, CellPlace, absl::string_view) override {
    return WalkMove::kNextSeries;
  }

 private:
  SeriesWalk* const walk_;
};

// Makes the rows of KIND_SERIES_CELLS.
class SeriesCellList final : public SeriesWalk::Visitor {
 public:
  explicit SeriesCellList(SeriesWalk* walk) : walk_(walk) {}

  void OnSeries(bool) override { row_ = nullptr; }

  WalkMove OnCell(absl::string_view key, CellPlace place, absl::string_view payload) override {
    if (const std::optional<WalkMove> move = walk_->Leave(place)) return *move;
    if (row_ == nullptr) {
      row_ = walk_->page().add_rows();
      row_->set_key(walk_->series());
      bytes_ += key.size();
    }
    storage::v1::SeriesCell* const cell = row_->add_cells();
    cell->set_start_ms(place.start_ms);
    cell->set_level(place.level);
    cell->set_histogram(std::string(payload));
    walk_->page().set_cells(walk_->page().cells() + 1);
    bytes_ += cell->ByteSizeLong();
    if (bytes_ <= kSeriesPageBytesMax) return WalkMove::kNextRow;
    return walk_->Refuse("the cells of one series take too much memory: use a shorter span");
  }

 private:
  SeriesWalk* const walk_;
  storage::v1::TimeseriesRow* row_ = nullptr;  // That of the present series.
  uint64_t bytes_ = 0;
};

// Makes the rows of KIND_METRICS. Of each series that it tries, it sees the oldest cell and one
// that is as new as the head can tell.
class MetricList final : public SeriesWalk::Visitor {
 public:
  MetricList(const TimeseriesRead& read, uint64_t from_ms, SeriesWalk* walk)
      : read_(read), from_ms_(from_ms), walk_(walk) {}

  WalkMove OnHead(absl::string_view payload) override {
    const absl::StatusOr<SeriesHead> head = SeriesHead::Decode(payload);
    if (!head.ok()) return walk_->Damaged();
    if (IsListed() && (cell_ms_ >= from_ms_ || series_ >= kSeriesOfMetricMax))
      return WalkMove::kNextMetric;
    wanted_ms_ = head->newest_ms == kNeverMs ? from_ms_ : head->newest_ms;
    ++series_;
    return WalkMove::kNextRow;
  }

  WalkMove OnCell(absl::string_view, CellPlace place, absl::string_view payload) override {
    if (!IsListed()) {
      absl::string_view series = walk_->series();
      row_ = walk_->page().add_rows();
      row_->set_key(std::string(api::TakeEscaped(&series)));
      series_ = 1;
      cell_ms_ = 0;
    }
    if (place.start_ms >= cell_ms_) {
      row_->set_histogram(std::string(payload));
      cell_ms_ = place.start_ms;
    }
    if (place.start_ms < wanted_ms_) return walk_->ToTime(wanted_ms_);
    return cell_ms_ >= from_ms_ ? WalkMove::kNextMetric : WalkMove::kNextSeries;
  }

  // No later page lists the last metric again.
  void OnEnd() override {
    if (row_ == nullptr || !absl::StartsWith(walk_->page().resume_key(), row_->key())) return;
    std::string behind = ItemEnd(api::Unescaped(row_->key()));
    if (!read_.end().empty() && behind >= read_.end()) behind.clear();
    walk_->page().set_resume_key(std::move(behind));
  }

 private:
  bool IsListed() const {
    return row_ != nullptr && absl::StartsWith(walk_->series(), row_->key());
  }

  const TimeseriesRead& read_;
  const uint64_t from_ms_;
  SeriesWalk* const walk_;
  storage::v1::TimeseriesRow* row_ = nullptr;  // That of the last metric.
  uint64_t cell_ms_ = 0;                       // The beginning of its cell.
  int series_ = 0;                             // This many of its series were tried.
  uint64_t wanted_ms_ = 0;
};

}  // namespace

absl::StatusOr<Outcome> ReadSeriesPage(const RangeScope& scope, const absl::Cord& body,
                                       const Engine& engine) {
  google::protobuf::Arena arena;
  TimeseriesRead& read = *TimeseriesRead::default_instance().New(&arena);
  timeseries::v1::QueryRequest query;
  if (!read.ParseFromString(std::string(body)) || !query.ParseFromString(read.query()) ||
      read.kind() == TimeseriesRead::KIND_UNSPECIFIED ||
      !TimeseriesRead::Kind_IsValid(read.kind()) || !CellLevels(read.levels()).AreValid() ||
      !PieceOverlay::AreValid(read)) {
    return Outcome{OutcomeCode::kInvalidArgument,
                   {},
                   "a read of time series is malformed: check that all nodes run the same version"};
  }
  if (read.kind() == TimeseriesRead::KIND_DUE_SERIES || read.kind() == TimeseriesRead::KIND_COUNTS)
    return ReadSeriesCensus(scope, read, engine);
  if (read.kind() == TimeseriesRead::KIND_INDEX_GAPS) {
    storage::v1::TimeseriesPage page;
    if (absl::Status status = FindIndexGap(scope, read, engine, &page); !status.ok()) return status;
    return Outcome{OutcomeCode::kOk, absl::Cord(page.SerializeAsString()), {}};
  }
  absl::StatusOr<SeriesFilter> filter =
      SeriesFilter::Make(query.conditions(), read.prometheus_names());
  if (!filter.ok())
    return Outcome{OutcomeCode::kInvalidArgument, {}, std::string(filter.status().message())};
  const uint64_t from_ms = query.from_ms() - std::min(query.from_ms(), read.look_back_ms());
  SeriesWalk walk(scope, read, {from_ms, query.to_ms()}, &*filter);
  const auto run = [&](auto visitor) { return walk.Run(engine, &visitor); };
  switch (read.kind()) {
    case TimeseriesRead::KIND_POINTS:
      return run(PointPage(read, query, &walk));
    case TimeseriesRead::KIND_CELLS:
      return run(CellList(&walk));
    case TimeseriesRead::KIND_METRICS:
      return run(MetricList(read, from_ms, &walk));
    case TimeseriesRead::KIND_SERIES_CELLS:
      return run(SeriesCellList(&walk));
    default:
      return run(SeriesList(&walk));
  }
}

}  // namespace rasputin::kv
