// See timeseries_type.h.

#include "kv/timeseries/timeseries_type.h"

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/series_commands.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_page.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

class Type final : public CollectionType {
 public:
  bool Owns(Operation operation) const override {
    return FamilyOf(operation) == Family::kTimeseries;
  }

  absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                                IndexedBatch* batch) const override {
    if (command.operation == Operation::kDeleteSeries)
      return ApplyDeleteSeries(scope, command, batch);
    return command.operation == Operation::kRecord ? ApplyRecord(scope, command, batch)
                                                   : ApplyRollUp(scope, command, batch);
  }

  // Most cells read only the head of their series, and most commands are too large for a trial.
  std::optional<RowForecast> ForecastRows(const RangeScope& scope,
                                          const Command& command) const override {
    if (command.operation != Operation::kRecord) return std::nullopt;
    RowForecast forecast;
    storage::v1::RecordCommand record;
    if (!record.ParseFromString(std::string(command.body))) return forecast;
    absl::string_view last;
    for (const storage::v1::RecordedCell& cell : record.cells()) {
      if (std::exchange(last, cell.series()) == cell.series()) continue;
      forecast.engine_keys.push_back(DataKey(scope.collection_id, cell.series()));
    }
    return forecast;
  }

  absl::Status OnSplit(uint64_t parent_id, uint64_t child_id, IndexedBatch* batch) const override {
    return InheritMetricCounts(parent_id, child_id, batch);
  }

  Growth GrowthOf(Operation operation, const absl::Cord& body) const override {
    if (operation != Operation::kRecord) return Growth::kNone;
    storage::v1::RecordCommand record;
    if (!record.ParseFromString(std::string(body))) return Growth::kRows;
    for (const storage::v1::RecordedCell& cell : record.cells()) {
      if (!cell.histogram().empty() || cell.stream() != 0) return Growth::kRows;
    }
    return Growth::kNone;
  }

  std::optional<EarlyAnswer> AnswerEarly(const RangeScope& scope, const Command& command,
                                         const Engine& engine) const override {
    if (command.operation != Operation::kRecord) return std::nullopt;
    return AnswerRecordEarly(scope, command, engine);
  }

  ReadPlan PlanRead(Operation, const absl::Cord& body) const override {
    ReadPlan plan;
    storage::v1::TimeseriesRead read;
    timeseries::v1::QueryRequest query;
    if (read.ParseFromString(std::string(body)) && query.ParseFromString(read.query())) {
      plan.at = read.at();
      plan.at_least_version = query.at_least_version();
    }
    return plan;
  }

  absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation, const absl::Cord& body,
                               const Engine& engine) const override {
    return ReadSeriesPage(scope, body, engine);
  }

  // [C-14] A series is never divided. A position without whole labels lies between two series.
  absl::StatusOr<std::string> SplitPosition(const RangeScope&, absl::string_view,
                                            absl::string_view position,
                                            const IndexedBatch&) const override {
    const size_t size = LabelBytes(position);
    return std::string(size == 0 ? position : position.substr(0, size));
  }

  RowRole RoleOf(absl::string_view position) const override {
    const absl::string_view labels = position.substr(0, LabelBytes(position));
    const bool is_hidden = labels.size() == position.size() || IsStreamKey(labels, position);
    return is_hidden ? RowRole::kHidden : RowRole::kChanging;
  }

  absl::Status ListChanges(absl::string_view user_key, const RowView& row,
                           ChangeVisitor visit) const override {
    timeseries::v1::Cell cell;
    if (absl::Status status = DecodeCell(user_key, row.payload, &cell); !status.ok()) return status;
    visit(user_key, row.version, api::SerializeInOrder(cell));
    return absl::OkStatus();
  }
};

}  // namespace

const CollectionType& TimeseriesType() {
  static const Type type;
  return type;
}

}  // namespace rasputin::kv
