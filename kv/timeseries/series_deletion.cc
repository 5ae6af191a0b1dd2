// See series_deletion.h.

#include "kv/timeseries/series_deletion.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/timeseries/handover_fence.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_counts.h"

namespace rasputin::kv {
namespace {

// In the budget of a deletion, this many bytes weigh as much as a further row.
constexpr size_t kErasedBytesPerRow = 4096;

// After the first error it changes nothing, and Finish returns that error.
class SeriesEraser {
 public:
  SeriesEraser(const RangeScope& scope, uint64_t version, uint32_t rows_max, IndexedBatch* batch)
      : scope_(scope),
        version_(version),
        batch_(batch),
        writer_(scope, version, batch),
        counts_(scope, batch),
        rows_left_(std::max<int64_t>(rows_max, 1)) {}

  // Returns whether there is room for another series. With `tidies`, it leaves one that exists.
  bool Erase(absl::string_view series, bool tidies) {
    const absl::StatusOr<std::optional<OwnedRow>> row = ReadRow(scope_, series, version_, *batch_);
    status_ = row.status();
    if (!row.ok()) return false;
    if (!row->has_value()) {
      DropOldLastPoints(series);
    } else if (!tidies) {
      absl::StatusOr<SeriesHead> head = SeriesHead::Decode((*row)->payload());
      status_ = head.status();
      if (head.ok()) status_ = FenceOffRuns(series, *head);
      if (!status_.ok() || !EraseCells(series, &*head)) return false;
      End(series, *head);
    }
    result_.set_series_done(result_.series_done() + 1);
    return --rows_left_ > 0 && status_.ok();
  }

  absl::StatusOr<storage::v1::DeleteSeriesResult> Finish() {
    if (status_.ok()) status_ = counts_.Finish();
    if (!status_.ok()) return status_;
    return result_;
  }

 private:
  void Charge(const RowView& row) {
    rows_left_ -= 1 + static_cast<int64_t>(row.payload.size() / kErasedBytesPerRow);
  }

  // [C-55] These runs may be newer than the command, and a later deletion will not find the series.
  absl::Status FenceOffRuns(absl::string_view series, const SeriesHead& head) {
    LaneRuns runs;
    for (const auto& [lane, id] : head.runs) {
      storage::v1::LaneRun* const run = runs.Add();
      run->set_lane(lane);
      run->set_run(id);
    }
    return PutFence(scope_, series, runs, /*is_early=*/true, version_, batch_);
  }

  // Deletes the oldest cells, and returns whether none is left. Otherwise the head notes where the
  // others begin, so that the next command need not pass the deleted rows.
  bool EraseCells(absl::string_view series, SeriesHead* head) {
    std::vector<std::string> keys;
    std::optional<CellPlace> rest;
    const auto visit = [&](absl::string_view key, const RowView& row) {
      if (rows_left_ <= 0) {
        rest = PlaceOfCell(series, key).value_or(CellPlace());
        return false;
      }
      Charge(row);
      keys.emplace_back(key);
      return true;
    };
    const uint64_t from_ms = *std::min_element(head->oldest_ms.begin(), head->oldest_ms.end());
    status_ =
        ForEachRow(scope_, CellKey(series, from_ms, 0), CellsEnd(series), version_, *batch_, visit);
    for (const std::string& key : keys) status_.Update(writer_.Remove(key, version_));
    result_.set_cells_removed(result_.cells_removed() + static_cast<uint32_t>(keys.size()));
    if (!rest.has_value()) return status_.ok();
    for (uint64_t& oldest_ms : head->oldest_ms) oldest_ms = std::max(oldest_ms, rest->start_ms);
    PutHiddenRow(scope_, series, version_, head->Encode(), batch_);
    return false;
  }

  void End(absl::string_view series, const SeriesHead& head) {
    batch_->Delete(DataKey(scope_.collection_id, series));
    if (head.newest_ms != kNeverMs) DropOldLastPoints(series);
    if (head.last_point.stream != 0 && KeptUntilMs(head.last_point) > version_ >> 16) {
      std::string payload;
      head.last_point.AppendTo(&payload);
      PutHiddenRow(scope_, StreamKey(series, head.last_point.stream), version_, payload, batch_);
    }
    counts_.Remove(series);
    counts_.ForgetElsewhere(series);
    result_.set_series_removed(result_.series_removed() + 1);
  }

  // The upkeep finds those for which the budget is too small.
  void DropOldLastPoints(absl::string_view series) {
    std::vector<std::string> keys;
    bool damaged = false;
    const auto visit = [&](absl::string_view key, const RowView& row) {
      const std::optional<StreamLastPoint> last_point = StreamLastPoint::Decode(row.payload);
      damaged = !last_point.has_value();
      if (damaged) return false;
      if (KeptUntilMs(*last_point) <= version_ >> 16)
        keys.push_back(DataKey(scope_.collection_id, key));
      Charge(row);
      return rows_left_ > 0;
    };
    status_.Update(
        ForEachRow(scope_, CellsEnd(series), SeriesEnd(series), version_, *batch_, visit));
    if (damaged) status_.Update(DamagedSeriesRow());
    for (std::string& key : keys) batch_->Delete(std::move(key));
  }

  const RangeScope& scope_;
  const uint64_t version_;
  IndexedBatch* const batch_;
  RowWriter writer_;
  SeriesCounts counts_;
  int64_t rows_left_;
  absl::Status status_;
  storage::v1::DeleteSeriesResult result_;
};

}  // namespace

uint64_t KeptUntilMs(const StreamLastPoint& last_point) {
  return last_point.time_ns / 1'000'000 + kSeriesLiveMs;
}

absl::StatusOr<storage::v1::DeleteSeriesResult> DeleteSeries(
    const RangeScope& scope, uint64_t version, const storage::v1::DeleteSeriesCommand& command,
    IndexedBatch* batch) {
  SeriesEraser eraser(scope, version, command.rows_max(), batch);
  for (const std::string& series : command.series()) {
    absl::Status status =
        PutFence(scope, series, command.drained(), command.is_early(), version, batch);
    if (!status.ok()) return status;
    if (!eraser.Erase(series, command.tidies())) break;
  }
  return eraser.Finish();
}

}  // namespace rasputin::kv
