// See series_pass.h.

#include "server/front/services/timeseries/series_pass.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesRead;

constexpr Duration kPassCallDuration = std::chrono::seconds(10);
constexpr int kSeriesPerCommand = 64;

class Pass {
 public:
  Pass(const FrontOptions* options, StorePort* store, FrontCounters* counters, Scheduler* scheduler,
       Dispatcher* dispatcher, MetaClient* meta, const UpkeepRange* range)
      : options_(options),
        store_(store),
        counters_(counters),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        meta_(meta),
        range_(range) {}

  Task<std::optional<PassResult>> Run() {
    MetricCensus census(SharedMetrics(range_->start, range_->end));
    std::string start = range_->start;
    do {
      const auto page = co_await Read(TimeseriesRead::KIND_DUE_SERIES, start);
      if (!page.ok()) co_return std::nullopt;
      census.Take(*page);
      result_.series += page->series();
      result_.due_ms = std::min(result_.due_ms, page->due_ms());
      result_.counts_are_inherited = page->counts_are_inherited();
      if (!co_await RollUp(&*page)) co_return std::nullopt;
      if (!co_await Tidy(&*page)) co_return std::nullopt;
      start = page->resume_key();
    } while (!start.empty());
    // A skip scan over the series of less than a page is as good as the index.
    if (result_.series > options_->timeseries.index_page_series) {
      if (!co_await MendIndex()) co_return std::nullopt;
    }
    result_.metrics = census.Finish();
    result_.seen = census.seen();
    co_return std::move(result_);
  }

 private:
  Task<AnswerOr<storage::v1::TimeseriesPage>> Read(TimeseriesRead::Kind kind,
                                                   const std::string& start) {
    TimeseriesRead read;
    read.set_kind(kind);
    read.set_start(start);
    read.set_end(range_->end);
    read.set_steps_max(options_->timeseries.page_steps);
    read.set_now_ms(store_->ClockVersion(scheduler_->now()) >> 16);
    *read.mutable_levels() = LevelsOf(range_->collection);
    RangeCall call =
        ItemRead(kv::Operation::kTimeseriesRead, range_->collection.id(), start,
                 absl::Cord(read.SerializeAsString()), scheduler_->now().boot + kPassCallDuration);
    call.pinned = range_->descriptor;
    return dispatcher_->Ask<storage::v1::TimeseriesPage>(std::move(call));
  }

  template <typename Result>
  Task<AnswerOr<Result>> Write(kv::Operation operation, const std::string& key,
                               const google::protobuf::MessageLite& command) {
    RangeCall call =
        ItemWrite(operation, range_->collection.id(), key, absl::Cord(command.SerializeAsString()),
                  std::nullopt, scheduler_->now().boot + kPassCallDuration);
    call.pinned = range_->descriptor;
    return dispatcher_->Ask<Result>(std::move(call));
  }

  // [C-57] A long pass must not go on by times that a fill or an operator has changed.
  Task<bool> ConfirmLevels() {
    trusted_until_ = scheduler_->now().boot + options_->upkeep_period;
    storage::v1::MetaQuery query;
    query.set_collection_id(range_->collection.id());
    const auto found = co_await meta_->Query(query, scheduler_->now().boot + kPassCallDuration);
    if (!found.ok() || found->collections().empty()) co_return false;
    const auto& levels = found->collections(0).options().levels();
    const auto& used = range_->collection.options().levels();
    co_return std::equal(
        levels.begin(), levels.end(), used.begin(), used.end(),
        [](const auto& one, const auto& other) { return one.keep_ms() == other.keep_ms(); });
  }

  // This and the next two return false after a failure.
  Task<bool> RollUp(const storage::v1::TimeseriesPage* page) {
    bool miscounted = page->resume_key().empty() && page->series_count() != result_.series;
    for (int row = 0; row < page->rows_size() || miscounted;) {
      if (scheduler_->now().boot >= trusted_until_) {
        if (!co_await ConfirmLevels()) co_return false;
      }
      storage::v1::RollUpCommand command;
      *command.mutable_levels() = LevelsOf(range_->collection);
      command.set_rows_max(options_->timeseries.roll_up_rows);
      command.set_packs(true);
      command.set_sets_count(std::exchange(miscounted, false));
      command.set_series_count(result_.series);
      command.set_levels_confirmed(met_fill_at_);
      const int end = std::min(page->rows_size(), row + kSeriesPerCommand);
      for (int i = row; i < end; ++i) command.add_series(page->rows(i).key());
      const std::string& key = command.series().empty() ? range_->start : command.series(0);
      const auto rolled =
          co_await Write<storage::v1::RollUpResult>(kv::Operation::kRollUp, key, command);
      if (!rolled.ok()) co_return false;
      if (rolled->met_fill_at() != 0) {
        met_fill_at_ = rolled->met_fill_at();
        trusted_until_ = Instant::min();
      }
      row += static_cast<int>(rolled->series_done());
      result_.series -= rolled->series_removed();
      counters_->timeseries.cells_rolled_up += rolled->cells_moved();
      counters_->timeseries.cells_expired += rolled->cells_expired();
    }
    co_return true;
  }

  Task<bool> Tidy(const storage::v1::TimeseriesPage* page) {
    for (int next = 0; next < page->deleted_series_size();) {
      storage::v1::DeleteSeriesCommand command;
      command.set_tidies(true);
      command.set_rows_max(options_->timeseries.roll_up_rows);
      const int end = std::min(page->deleted_series_size(), next + kSeriesPerCommand);
      for (int i = next; i < end; ++i) command.add_series(page->deleted_series(i));
      const auto tidied = co_await Write<storage::v1::DeleteSeriesResult>(
          kv::Operation::kDeleteSeries, command.series(0), command);
      if (!tidied.ok()) co_return false;
      next += static_cast<int>(tidied->series_done());
    }
    co_return true;
  }

  // [C-51] Writes the pages of the label index that are missing or out of date.
  Task<bool> MendIndex() {
    std::string start = range_->start;
    do {
      const auto gap = co_await Read(TimeseriesRead::KIND_INDEX_GAPS, start);
      if (!gap.ok()) co_return false;
      start = gap->resume_key();
      if (gap->rows().empty()) continue;
      storage::v1::RollUpCommand command;
      *command.mutable_levels() = LevelsOf(range_->collection);
      command.set_rows_max(options_->timeseries.index_page_series);
      command.set_index_from(gap->rows(0).key());
      const auto written =
          co_await Write<storage::v1::RollUpResult>(kv::Operation::kRollUp, range_->start, command);
      if (!written.ok()) co_return false;
      start = written->index_end();
    } while (!start.empty());
    co_return true;
  }

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  const UpkeepRange* const range_;
  PassResult result_;
  // A fill pauses the levels before it writes. So if they are confirmed after this version, no
  // unfinished fill has written a cell up to it.
  uint64_t met_fill_at_ = 0;
  Instant trusted_until_ = scheduler_->now().boot + options_->upkeep_period;
};

}  // namespace

Task<std::optional<PassResult>> RunSeriesPass(const FrontOptions* options, StorePort* store,
                                              FrontCounters* counters, Scheduler* scheduler,
                                              Dispatcher* dispatcher, MetaClient* meta,
                                              const UpkeepRange* range) {
  Pass pass(options, store, counters, scheduler, dispatcher, meta, range);
  co_return co_await pass.Run();
}

}  // namespace rasputin::server
