// See series_page.h.

#include "kv/timeseries/series_page.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/span_seek.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::TimeseriesPage;
using storage::v1::TimeseriesRead;
using timeseries::v1::QueryRequest;

constexpr uint64_t kBytesPerStep = 256;
constexpr uint64_t kSeekSteps = 16;
// A move of the iterator pauses after so many deleted rows.
constexpr uint64_t kPassesMax = 512;
// As public messages, the cells of such a page still fit into one Record.
constexpr uint64_t kCellPageBytesMax = 768 << 10;
// A page cannot end within a block, so these bound what a block of huge cells can take.
constexpr uint64_t kPointMemoryBytesMax = 64 << 20;
constexpr uint64_t kPageBytesMax = 12 << 20;

Outcome TooManyPoints() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "the points of one series take too much memory: use a longer step or a shorter span"};
}

// Judges series by the conditions of a query, and finds their groups. It compares escaped texts.
class SeriesFilter {
 public:
  explicit SeriesFilter(const QueryRequest& query) {
    for (const timeseries::v1::Condition& given : query.conditions()) {
      Condition& condition =
          conditions_.emplace_back(Condition{ItemKey(given.label()), {}, given.negated()});
      for (const std::string& value : given.values()) condition.values.insert(ItemKey(value));
    }
    for (const std::string& label : query.group_by()) group_by_.push_back(ItemKey(label));
  }

  // Returns false if the series does not meet the conditions.
  bool FindGroup(absl::string_view series, std::string* group) {
    api::TakeEscaped(&series);
    labels_.clear();
    api::ForEachLabel(series, [this](absl::string_view name, absl::string_view value) {
      labels_.emplace_back(name, value);
    });
    for (const Condition& condition : conditions_) {
      if ((condition.values.count(ValueOf(condition.label)) != 0) == condition.negated)
        return false;
    }
    group->clear();
    for (const std::string& label : group_by_) absl::StrAppend(group, ValueOf(label));
    return true;
  }

 private:
  struct Condition {
    std::string label;
    std::set<std::string, std::less<>> values;
    bool negated;
  };

  absl::string_view ValueOf(absl::string_view label) const {
    for (const auto& [name, value] : labels_) {
      if (name == label) return value;
    }
    return missing_;
  }

  const std::string missing_ = ItemKey("");
  std::vector<Condition> conditions_;
  std::vector<std::string> group_by_;
  std::vector<std::pair<absl::string_view, absl::string_view>> labels_;
};

class PageReader {
 public:
  PageReader(const RangeScope& scope, const TimeseriesRead& read, const QueryRequest& query,
             const Engine& engine)
      : scope_(scope),
        read_(read),
        query_(query),
        engine_(engine),
        levels_(read.levels()),
        filter_(query),
        start_(std::max<absl::string_view>(read.start(), scope.start)),
        end_(read.end()),
        last_key_(start_) {
    if (!scope.end.empty() && (end_.empty() || scope.end < end_)) {
      end_ = scope.end;
      page_.set_resume_key(std::string(end_));
    }
  }

  absl::StatusOr<Outcome> Run() {
    if (read_.kind() == TimeseriesRead::KIND_DUE_SERIES) {
      const absl::StatusOr<uint64_t> count =
          DecodeSeriesCount(scope_, engine_.Get(SeriesCountKey(scope_)));
      if (!count.ok()) return count.status();
      page_.set_series_count(*count);
      page_.set_due_ms(kNeverMs);
    }
    if (read_.at() != 0) {
      WalkPast();
    } else if (end_.empty() || start_ < end_) {
      WalkNewest();
    }
    if (!status_.ok()) return status_;
    if (refusal_.has_value()) return *std::move(refusal_);
    for (const auto& [key, histogram] : points_) AddRow(key, histogram.Encode());
    if (page_bytes_ > kPageBytesMax) return TooManyPoints();
    return Outcome{OutcomeCode::kOk, absl::Cord(page_.SerializeAsString()), {}, last_key_};
  }

 private:
  enum class Move : uint8_t { kNext, kJump, kStop };

  // One iterator serves all jumps.
  void WalkNewest() {
    const uint64_t id = scope_.collection_id;
    const std::string begin = DataKey(id, start_);
    const std::unique_ptr<EngineIterator> rows = engine_.NewPausingIterator(
        begin, end_.empty() ? DataEnd(id) : DataKey(id, end_), kPassesMax);
    SeekPastEmptySpans(begin, scope_.empty_spans, rows.get());
    for (uint64_t passed = 0;;) {
      steps_ += rows->passed() - passed;
      passed = rows->passed();
      if (!rows->Valid()) {
        const std::string paused_at = rows->paused_at();
        if (paused_at.empty()) return status_.Update(rows->status());
        if (EndsBefore(UserKeyOf(paused_at))) return;
        SeekPastEmptySpans(paused_at, scope_.empty_spans, rows.get());
        continue;
      }
      RowView row;
      if (absl::Status decoded = DecodeRow(rows->value(), &row); !decoded.ok()) {
        return status_.Update(rows->status().ok() ? decoded : rows->status());
      }
      const Move move = Visit(UserKeyOf(rows->key()), row.payload);
      if (move == Move::kStop) return;
      if (move == Move::kNext) {
        rows->Next();
      } else {
        SeekPastEmptySpans(DataKey(id, target_), scope_.empty_spans, rows.get());
      }
    }
  }

  void WalkPast() {
    for (std::string from(start_);;) {
      Move move = Move::kNext;
      absl::StatusOr<RowScanEnd> end =
          ScanRowsAt(scope_, {from, end_, read_.at(), kPassesMax, scope_.empty_spans}, engine_,
                     [&](absl::string_view key, const RowView& row) {
                       move = Visit(key, row.payload);
                       return move == Move::kNext;
                     });
      if (!end.ok()) return status_.Update(end.status());
      if (end->refusal.has_value()) refusal_ = std::move(end->refusal);
      if (refusal_.has_value() || move == Move::kStop || !end->resume_key.has_value()) return;
      from = move == Move::kJump ? target_ : *end->resume_key;
      steps_ += move == Move::kJump ? kSeekSteps : kPassesMax;
      if (move == Move::kNext && EndsBefore(from)) return;
    }
  }

  // Returns the beginning of the block in which a key lies.
  std::string BlockOf(absl::string_view key) const {
    const absl::string_view series = SeriesOf(key);
    if (series.empty()) return std::string(key);
    const std::optional<CellPlace> place = PlaceOfCell(series, key);
    if (!place.has_value()) return std::string(series);
    return CellKey(series, levels_.StartOf(levels_.last(), place->start_ms), 0);
  }

  // Ends the page if it is full, and if the next one can begin between the last row and `key`.
  bool EndsBefore(absl::string_view key) {
    if (steps_ < read_.steps_max()) return false;
    std::string resume_key =
        read_.kind() == TimeseriesRead::KIND_POINTS ? BlockOf(key) : std::string(key);
    if (resume_key <= last_key_) return false;
    page_.set_resume_key(std::move(resume_key));
    return true;
  }

  Move Visit(absl::string_view key, absl::string_view payload) {
    if (EndsBefore(key)) return Move::kStop;
    last_key_.assign(key.data(), key.size());
    steps_ += 1 + (key.size() + payload.size()) / kBytesPerStep;
    if (series_.empty() || !absl::StartsWith(key, series_)) {
      series_ = std::string(SeriesOf(key));
      if (series_.empty()) return Damaged();
      point_ = nullptr;
      if (!filter_.FindGroup(series_, &group_)) return JumpTo(SeriesEnd(series_));
      if (series_ >= start_) page_.set_series(page_.series() + 1);
    }
    const bool is_head = key.size() == series_.size();
    if (read_.kind() == TimeseriesRead::KIND_POINTS)
      return is_head ? JumpToSpan() : AddToPoint(key, payload);
    if (read_.kind() == TimeseriesRead::KIND_CELLS)
      return is_head ? Move::kNext : ListCell(key, payload);
    return is_head ? ListSeries(payload) : JumpTo(SeriesEnd(series_));
  }

  Move AddToPoint(absl::string_view key, absl::string_view payload) {
    const std::optional<CellPlace> place = PlaceOfCell(series_, key);
    if (!place.has_value()) return Damaged();
    const uint64_t start_ms = place->start_ms;
    if (start_ms < query_.from_ms()) return JumpToSpan();
    if (query_.to_ms() != 0 && start_ms >= query_.to_ms()) return JumpTo(SeriesEnd(series_));
    const uint64_t time_ms = query_.step_ms() == 0
                                 ? query_.from_ms()
                                 : start_ms - (start_ms - query_.from_ms()) % query_.step_ms();
    if (point_ == nullptr || time_ms != point_time_ms_) {
      std::string point_key = group_;
      AppendFixed64(time_ms, &point_key);
      point_ = &points_[std::move(point_key)];
      point_time_ms_ = time_ms;
    }
    const size_t before = point_->MemoryBytes();
    if (!point_->AddEncoded(payload)) return Damaged();
    const size_t grown = point_->MemoryBytes() - before;
    point_bytes_ += grown;
    steps_ += grown / sizeof(uint64_t) / kBytesPerStep;
    page_.set_cells(page_.cells() + 1);
    if (point_bytes_ <= kPointMemoryBytesMax) return Move::kNext;
    refusal_ = TooManyPoints();
    return Move::kStop;
  }

  Move ListCell(absl::string_view key, absl::string_view payload) {
    AddRow(key, std::string(payload));
    if (static_cast<size_t>(page_.rows_size()) == api::kRecordCellsMax ||
        page_bytes_ >= kCellPageBytesMax) {
      steps_ = read_.steps_max();
    }
    return Move::kNext;
  }

  Move ListSeries(absl::string_view payload) {
    const absl::StatusOr<SeriesHead> head = SeriesHead::Decode(payload);
    if (!head.ok()) return Damaged();
    const uint64_t due_ms = head->DueMs(levels_);
    page_.set_due_ms(std::min(page_.due_ms(), due_ms));
    if (read_.kind() == TimeseriesRead::KIND_SERIES || due_ms <= read_.now_ms())
      AddRow(series_, "");
    return JumpTo(SeriesEnd(series_));
  }

  void AddRow(absl::string_view key, std::string histogram) {
    page_bytes_ += key.size() + histogram.size();
    storage::v1::TimeseriesRow* const row = page_.add_rows();
    row->set_key(std::string(key));
    row->set_histogram(std::move(histogram));
  }

  Move JumpToSpan() { return JumpTo(CellKey(series_, query_.from_ms(), 0)); }

  Move JumpTo(std::string key) {
    target_ = std::move(key);
    steps_ += kSeekSteps;
    return Move::kJump;
  }

  Move Damaged() {
    status_ = DamagedSeriesRow();
    return Move::kStop;
  }

  const RangeScope& scope_;
  const TimeseriesRead& read_;
  const QueryRequest& query_;
  const Engine& engine_;
  const CellLevels levels_;
  SeriesFilter filter_;
  const absl::string_view start_;
  absl::string_view end_;

  std::string last_key_;  // The last row that was visited, or else the start.
  std::string series_;    // Its series.
  std::string group_;     // The group of that series.
  std::string target_;    // Move::kJump goes here.
  uint64_t steps_ = 0;

  std::map<std::string, api::Histogram> points_;
  api::Histogram* point_ = nullptr;  // It took the last cell of the series.
  uint64_t point_time_ms_ = 0;
  uint64_t point_bytes_ = 0;
  TimeseriesPage page_;
  uint64_t page_bytes_ = 0;
  absl::Status status_;
  std::optional<Outcome> refusal_;
};

}  // namespace

absl::StatusOr<Outcome> ReadSeriesPage(const RangeScope& scope, const absl::Cord& body,
                                       const Engine& engine) {
  TimeseriesRead read;
  QueryRequest query;
  if (!read.ParseFromString(std::string(body)) || !query.ParseFromString(read.query()) ||
      read.kind() == TimeseriesRead::KIND_UNSPECIFIED ||
      !TimeseriesRead::Kind_IsValid(read.kind()) || !CellLevels(read.levels()).AreValid()) {
    return Outcome{OutcomeCode::kInvalidArgument,
                   {},
                   "a read of time series is malformed: check that all nodes run the same version"};
  }
  return PageReader(scope, read, query, engine).Run();
}

}  // namespace rasputin::kv
