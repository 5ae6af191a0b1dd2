// See query_answer.h.

#include "server/front/services/timeseries/query_answer.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/format/key.h"
#include "kv/timeseries/point_total.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::server {
namespace {

// A point takes about this many bytes besides its key, its histogram and the parts of its total.
constexpr uint64_t kPointBytes = 144;
// A response ends when its points, as bytes and as histograms, have reached this size.
constexpr uint64_t kResponseBytes = 1 << 20;

class QueryAnswer final : public SeriesAnswer {
 public:
  QueryAnswer(const timeseries::v1::QueryRequest& query, const TimeseriesOptions& options)
      : query_(query),
        bytes_max_(options.query_bytes_max),
        labels_unseen_(query.group_by().begin(), query.group_by().end()) {
    for (const timeseries::v1::Condition& condition : query.conditions()) {
      labels_unseen_.insert(condition.label());
    }
  }

  absl::StatusOr<bool> Take(storage::v1::TimeseriesPage* page, size_t lane) override {
    series_ += page->series();
    cells_ += page->cells();
    has_series_ |= page->has_series();
    for (const std::string& label : page->labels_seen()) labels_unseen_.erase(label);
    for (storage::v1::TimeseriesRow& row : *page->mutable_rows()) {
      if (!Add(&row, lane)) return kv::DamagedSeriesRow();
    }
    if (bytes_ <= bytes_max_) return true;
    return absl::InvalidArgumentError(
        absl::StrCat("the query needs more than ", bytes_max_,
                     " bytes for its points: narrow it with a longer step or fewer groups"));
  }

  uint64_t Bytes() const override { return bytes_; }
  bool HasMore() const override { return !points_.empty(); }

  absl::Cord Next() override {
    timeseries::v1::QueryResponse response;
    response.set_from_ms(query_.from_ms());
    response.set_step_ms(query_.step_ms());
    response.set_series(series_);
    response.set_cells(cells_);
    for (uint64_t bytes = 0; HasMore() && bytes < kResponseBytes; points_.erase(points_.begin())) {
      const auto& [key, sum] = *points_.begin();
      bytes += sum.values.empty() ? kPointBytes : Write(key, sum, response.add_points());
    }
    if (!HasMore()) AddNotes(&response);
    return absl::Cord(api::SerializeInOrder(response));
  }

 private:
  struct Sum {
    size_t Bytes() const { return values.size() + total.HeapBytes(); }

    std::string values;  // An encoded histogram takes a fifth of the memory. It has a count.
    kv::PointTotal total;
    size_t lane = 0;  // The last value came from there.
  };

  bool Add(storage::v1::TimeseriesRow* row, size_t lane) {
    if (row->key().size() < 8) return false;
    const auto [entry, is_new] = points_.try_emplace(row->key());
    Sum& sum = entry->second;
    if (is_new) bytes_ += kPointBytes + row->key().size();
    bytes_ -= sum.Bytes();
    if (!row->histogram().empty() && !AddValues(row->mutable_histogram(), lane, &sum)) return false;
    for (const storage::v1::TotalPart& part : row->totals())
      sum.total.Add({part.valid_until_ms(), part.sum(), part.series()});
    bytes_ += sum.Bytes();
    return true;
  }

  bool AddValues(std::string* encoded, size_t lane, Sum* sum) {
    const auto cell = api::Histogram::Inspect(*encoded);
    if (!cell.has_value()) return false;
    if (cell->count == 0) return true;
    // Of values with one time, that of the last series is the last, whichever lane is faster.
    const bool is_last =
        std::pair(cell->last_time_ms, lane) >= std::pair(sum->total.newest_ms(), sum->lane);
    if (is_last) sum->lane = lane;
    sum->total.Advance(cell->last_time_ms);
    if (sum->values.empty()) {
      sum->values = std::move(*encoded);
      return true;
    }
    scratch_.Clear();
    if (!scratch_.AddValues(is_last ? sum->values : *encoded) ||
        !scratch_.AddValues(is_last ? *encoded : sum->values)) {
      return false;
    }
    sum->values = scratch_.Encode();
    return true;
  }

  // Returns the bytes that it has handled.
  uint64_t Write(absl::string_view key, const Sum& sum, timeseries::v1::Point* point) {
    point->set_time_ms(kv::ReadFixed64(key.substr(key.size() - 8)));
    for (const std::string& label : query_.group_by()) {
      std::string value = api::Unescaped(api::TakeEscaped(&key));
      if (!value.empty()) (*point->mutable_labels())[label] = std::move(value);
    }
    api::Histogram values;
    CHECK(values.AddValues(sum.values));
    values.ToPoint(query_.quantiles(), query_.with_buckets(), point);
    if (point->error() > 2 * values.Error()) {
      has_wide_spans_ |= values.has_spans();
      has_old_cells_ |= values.has_shifted();
    }
    for (const kv::PointTotal::Part& part : sum.total.parts()) {
      point->set_total(point->total() + part.sum);
      point->set_total_series(point->total_series() + part.series);
    }
    return point->ByteSizeLong() + values.MemoryBytes();
  }

  void AddNotes(timeseries::v1::QueryResponse* response) const {
    for (const std::string& label : labels_unseen_) {
      if (!has_series_) break;
      // The scan has not looked at all series that fail the conditions on other labels.
      const bool has_others = std::any_of(
          query_.conditions().begin(), query_.conditions().end(),
          [&](const timeseries::v1::Condition& other) { return other.label() != label; });
      response->add_notes(absl::StrCat(
          "no series of this metric", has_others ? " that meets the other conditions" : "",
          " has the label `", label,
          "`, so it counts as empty; `rasputin metrics series` lists the labels"));
    }
    if (has_wide_spans_) {
      response->add_notes(
          "the sender has counted in wide buckets or none, so the quantiles are rough; give it "
          "finer bounds, or set OTEL_EXPORTER_OTLP_METRICS_DEFAULT_HISTOGRAM_AGGREGATION="
          "base2_exponential_bucket_histogram");
    }
    if (has_old_cells_) {
      response->add_notes(
          "some cells are from an older server or client, whose buckets are wide for values below "
          "1; a span without them has a smaller error");
    }
  }

  const timeseries::v1::QueryRequest query_;
  const uint64_t bytes_max_;
  std::map<std::string, Sum> points_;
  api::Histogram scratch_;
  uint64_t series_ = 0;
  uint64_t cells_ = 0;
  uint64_t bytes_ = 0;

  std::set<std::string> labels_unseen_;
  bool has_series_ = false;
  bool has_wide_spans_ = false;
  bool has_old_cells_ = false;
};

}  // namespace

std::unique_ptr<SeriesAnswer> NewQueryAnswer(const timeseries::v1::QueryRequest& query,
                                             const TimeseriesOptions& options) {
  return std::make_unique<QueryAnswer>(query, options);
}

}  // namespace rasputin::server
