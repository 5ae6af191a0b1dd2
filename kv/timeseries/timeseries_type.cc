// See timeseries_type.h.

#include "kv/timeseries/timeseries_type.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "google/protobuf/arena.h"
#include "kv/timeseries/handover_fence.h"
#include "kv/timeseries/journal_commands.h"
#include "kv/timeseries/journal_read.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/label_index.h"
#include "kv/timeseries/label_lease.h"
#include "kv/timeseries/series_commands.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_page.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/journal.pb.h"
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
    switch (command.operation) {
      case Operation::kRecord:
        return ApplyRecord(scope, command, batch);
      case Operation::kDeleteSeries:
        return ApplyDeleteSeries(scope, command, batch);
      case Operation::kClaimLabels:
        return ApplyClaimLabels(scope, command, batch);
      case Operation::kJournalAppend:
        return ApplyJournalAppend(scope, command, batch);
      case Operation::kJournalUpkeep:
        return ApplyJournalUpkeep(scope, command, batch);
      default:
        return ApplyRollUp(scope, command, batch);
    }
  }

  // Most cells read only the head of their series, and most commands are too large for a trial.
  std::optional<RowForecast> ForecastRows(const RangeScope& scope,
                                          const Command& command) const override {
    // An append reads only the row of its lane, which the last one has written.
    if (command.operation == Operation::kJournalAppend) return RowForecast{{}, false};
    if (command.operation != Operation::kRecord) return std::nullopt;
    RowForecast forecast;
    storage::v1::RecordCommand record;
    if (!record.ParseFromString(std::string(command.body))) return forecast;
    forecast.finds_more = !record.has_handover();  // A trial would pack each piece twice.
    absl::string_view last;
    for (const storage::v1::RecordedCell& cell : record.cells()) {
      if (std::exchange(last, cell.series()) == cell.series()) continue;
      forecast.engine_keys.push_back(DataKey(scope.collection_id, cell.series()));
      if (!record.has_handover()) continue;
      const int level = std::max(record.levels_size() - 1, 0);
      forecast.engine_keys.push_back(
          DataKey(scope.collection_id, CellKey(cell.series(), cell.time_ms(), level)));
      forecast.engine_keys.push_back(DataKey(scope.collection_id, FenceKey(cell.series())));
    }
    return forecast;
  }

  absl::Status OnSplit(uint64_t parent_id, uint64_t child_id, IndexedBatch* batch) const override {
    // [C-51] The pages would speak of keys that the parent no longer sees.
    if (absl::Status status = DropLabelIndex(parent_id, batch); !status.ok()) return status;
    return InheritMetricCounts(parent_id, child_id, batch);
  }

  Growth GrowthOf(Operation operation, const absl::Cord& body) const override {
    if (operation == Operation::kJournalAppend || operation == Operation::kClaimLabels)
      return Growth::kRows;
    if (operation != Operation::kRecord) return Growth::kNone;
    storage::v1::RecordCommand record;
    if (!record.ParseFromString(std::string(body))) return Growth::kRows;
    if (record.serves_deletion()) return Growth::kNone;
    if (record.has_handover() && record.cells_size() <= kFrugalPiecesMax) return Growth::kPacking;
    for (const storage::v1::RecordedCell& cell : record.cells()) {
      if (!cell.histogram().empty() || cell.stream() != 0) return Growth::kRows;
    }
    return Growth::kNone;
  }

  std::optional<LeaderOnlyAck> AckLeaderOnly(const RangeScope& scope, const Command& command,
                                             const Engine& engine) const override {
    if (command.operation != Operation::kRecord) return std::nullopt;
    return AckRecordLeaderOnly(scope, command, engine);
  }

  ReadPlan PlanRead(Operation operation, const absl::Cord& body) const override {
    ReadPlan plan;
    google::protobuf::Arena arena;  // A read may have many pieces.
    storage::v1::JournalRead& request = *storage::v1::JournalRead::default_instance().New(&arena);
    timeseries::v1::QueryRequest query;
    google::protobuf::MessageLite* message = &request;
    if (operation != Operation::kJournalRead) message = request.mutable_read();
    if (message->ParseFromString(std::string(body)) &&
        query.ParseFromString(request.read().query())) {
      plan.at = std::max(request.read().at(), request.entries().until());
      plan.at_least_version = query.at_least_version();
    }
    return plan;
  }

  absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation operation, const absl::Cord& body,
                               const Engine& engine) const override {
    return operation == Operation::kJournalRead ? ReadJournal(scope, body, engine)
                                                : ReadSeriesPage(scope, body, engine);
  }

  // [C-14] A series is never divided. A position without whole labels lies between two series.
  // Nor is a lane of the journal divided.
  absl::StatusOr<std::string> SplitPosition(const RangeScope&, absl::string_view name,
                                            absl::string_view position,
                                            const IndexedBatch&) const override {
    if (name >= kJournalStart) return std::string();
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
