// See series_answers.h.

#include "server/front/calls/timeseries/series_answers.h"

#include <glog/logging.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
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
#include "kv/timeseries/series_rows.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesPage;
using storage::v1::TimeseriesRow;
using timeseries::v1::MetricSummary;

// An entry of a container takes about so many bytes besides its texts.
constexpr uint64_t kEntryBytes = 96;
// A response of a query ends when its points, as bytes and as histograms, have reached this size.
constexpr uint64_t kResponseBytes = 1 << 20;
constexpr size_t kMetricsMax = 10'000;
constexpr uint64_t kMetricsBytesMax = 3 << 20;
constexpr size_t kLabelsShown = 10;

absl::Status TooWide(uint64_t limit, absl::string_view what, absl::string_view advice) {
  return absl::InvalidArgumentError(
      absl::StrCat("the query needs more than ", limit, " ", what, ": narrow it with ", advice));
}

class QueryAnswer final : public SeriesAnswer {
 public:
  QueryAnswer(const timeseries::v1::QueryRequest& query, const TimeseriesOptions& options)
      : query_(query), options_(options) {}

  absl::StatusOr<bool> Take(TimeseriesPage* page) override {
    series_ += page->series();
    cells_ += page->cells();
    for (TimeseriesRow& row : *page->mutable_rows()) {
      if (!Add(&row)) return kv::DamagedSeriesRow();
    }
    if (series_ > options_.query_series_max)
      return TooWide(options_.query_series_max, "series", "conditions on labels");
    if (cells_ > options_.query_cells_max)
      return TooWide(options_.query_cells_max, "cells", "a shorter span or conditions on labels");
    if (bytes_ > options_.query_bytes_max)
      return TooWide(options_.query_bytes_max, "bytes for its points",
                     "a longer step or fewer groups");
    return true;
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
      api::Histogram histogram;
      CHECK(histogram.AddEncoded(points_.begin()->second));
      timeseries::v1::Point* const point = response.add_points();
      absl::string_view key = points_.begin()->first;
      point->set_time_ms(kv::ReadFixed64(key.substr(key.size() - 8)));
      for (const std::string& label : query_.group_by()) {
        std::string value = api::Unescaped(api::TakeEscaped(&key));
        if (!value.empty()) (*point->mutable_labels())[label] = std::move(value);
      }
      histogram.ToMessage(query_.with_buckets(), point->mutable_histogram());
      for (const double quantile : query_.quantiles())
        point->add_quantiles(histogram.Quantile(quantile));
      point->set_error(histogram.Error());
      bytes += point->ByteSizeLong() + histogram.MemoryBytes();
    }
    return absl::Cord(api::SerializeInOrder(response));
  }

 private:
  bool Add(TimeseriesRow* row) {
    if (row->key().size() < 8) return false;
    std::string& point = points_[row->key()];
    if (point.empty()) {
      point = std::move(*row->mutable_histogram());
      bytes_ += kEntryBytes + row->key().size() + point.size();
      return api::Histogram::Inspect(point).has_value();
    }
    sum_.Clear();
    if (!sum_.AddEncoded(point) || !sum_.AddEncoded(row->histogram())) return false;
    bytes_ -= point.size();
    point = sum_.Encode();
    bytes_ += point.size();
    return true;
  }

  const timeseries::v1::QueryRequest query_;
  const TimeseriesOptions options_;
  std::map<std::string, std::string> points_;  // Encoded histograms take a fifth of the memory.
  api::Histogram sum_;
  uint64_t series_ = 0;
  uint64_t cells_ = 0;
  uint64_t bytes_ = 0;
};

class ScanAnswer final : public SeriesAnswer {
 public:
  absl::StatusOr<bool> Take(TimeseriesPage* page) override {
    for (const TimeseriesRow& row : page->rows()) {
      if (absl::Status status = kv::DecodeCell(row.key(), row.histogram(), response_.add_cells());
          !status.ok())
        return status;
    }
    response_.set_next_page_token(page->resume_key());
    return false;
  }

  uint64_t Bytes() const override { return 0; }
  absl::Cord Next() override { return absl::Cord(api::SerializeInOrder(response_)); }

 private:
  timeseries::v1::ScanResponse response_;
};

// The series come in the order of their metrics, so only one metric's labels are held at a time.
class MetricsAnswer final : public SeriesAnswer {
 public:
  explicit MetricsAnswer(const TimeseriesOptions& options) : options_(options) {}

  absl::StatusOr<bool> Take(TimeseriesPage* page) override {
    for (const TimeseriesRow& row : page->rows()) Count(row.key());
    response_.set_series(response_.series() + page->rows_size());
    const bool full =
        response_.series() >= options_.query_cells_max || label_bytes_ >= options_.query_bytes_max;
    if (full && !page->resume_key().empty()) response_.set_incomplete(true);
    return !full;
  }

  uint64_t Bytes() const override { return label_bytes_ + summary_bytes_; }

  absl::Cord Next() override {
    FinishMetric();
    for (auto& entry : summaries_) *response_.add_metrics() = std::move(entry.second);
    return absl::Cord(response_.SerializeAsString());
  }

 private:
  void Count(absl::string_view series) {
    const absl::string_view metric = api::TakeEscaped(&series);
    if (metric != metric_) {
      FinishMetric();
      metric_ = std::string(metric);
    }
    ++series_;
    api::ForEachLabel(series, [this](absl::string_view name, absl::string_view value) {
      if (values_[std::string(name)].emplace(value).second)
        label_bytes_ += kEntryBytes + name.size() + value.size();
    });
  }

  void FinishMetric() {
    if (series_ == 0) return;
    std::multimap<uint64_t, absl::string_view, std::greater<>> labels;
    for (const auto& [name, values] : values_) {
      labels.emplace(values.size(), name);
      if (labels.size() > kLabelsShown) labels.erase(std::prev(labels.end()));
    }
    MetricSummary& summary = summaries_.emplace(series_, MetricSummary())->second;
    summary.set_metric(api::Unescaped(metric_));
    summary.set_series(std::exchange(series_, 0));
    for (const auto& [count, name] : labels) {
      timeseries::v1::LabelSummary* const label = summary.add_labels();
      label->set_label(api::Unescaped(name));
      label->set_values(count);
    }
    values_.clear();
    label_bytes_ = 0;
    summary_bytes_ += summary.ByteSizeLong();
    while (summaries_.size() > kMetricsMax || summary_bytes_ > kMetricsBytesMax) {
      summary_bytes_ -= summaries_.rbegin()->second.ByteSizeLong();
      summaries_.erase(std::prev(summaries_.end()));
      response_.set_incomplete(true);
    }
  }

  const TimeseriesOptions options_;
  // These describe the present metric, in escaped texts.
  std::string metric_;
  uint64_t series_ = 0;
  std::map<std::string, std::set<std::string>> values_;
  uint64_t label_bytes_ = 0;

  std::multimap<uint64_t, MetricSummary, std::greater<>> summaries_;
  uint64_t summary_bytes_ = 0;
  timeseries::v1::ListMetricsResponse response_;
};

}  // namespace

std::unique_ptr<SeriesAnswer> NewQueryAnswer(const timeseries::v1::QueryRequest& query,
                                             const TimeseriesOptions& options) {
  return std::make_unique<QueryAnswer>(query, options);
}

std::unique_ptr<SeriesAnswer> NewScanAnswer() { return std::make_unique<ScanAnswer>(); }

std::unique_ptr<SeriesAnswer> NewMetricsAnswer(const TimeseriesOptions& options) {
  return std::make_unique<MetricsAnswer>(options);
}

}  // namespace rasputin::server
