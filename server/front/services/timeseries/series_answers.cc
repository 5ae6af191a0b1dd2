// See series_answers.h.

#include "server/front/services/timeseries/series_answers.h"

#include <algorithm>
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
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/ports/value_sketch.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesPage;
using storage::v1::TimeseriesRow;
using timeseries::v1::MetricSummary;

// An entry of a container takes about this many bytes besides its texts.
constexpr uint64_t kEntryBytes = 96;
constexpr size_t kMetricsMax = 10'000;
constexpr uint64_t kMetricsBytesMax = 3 << 20;
constexpr size_t kLabelsShown = 10;
constexpr size_t kEstimatedFrom = 1000;
constexpr uint64_t kSketchBytes = 2048;

class ScanAnswer final : public SeriesAnswer {
 public:
  absl::StatusOr<bool> Take(TimeseriesPage* page, size_t) override {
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

  absl::StatusOr<bool> Take(TimeseriesPage* page, size_t) override {
    for (const TimeseriesRow& row : page->rows()) Count(row.key());
    response_.set_series(response_.series() + page->rows_size());
    const bool full = response_.series() >= options_.listed_series_max ||
                      label_bytes_ >= options_.query_bytes_max;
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
  struct Values {
    bool is_estimated() const { return !sketch.hashes().empty(); }

    std::set<std::string> all;
    ValueSketch sketch;
  };

  void Count(absl::string_view series) {
    const absl::string_view metric = api::TakeEscaped(&series);
    if (metric != metric_) {
      FinishMetric();
      metric_ = std::string(metric);
    }
    ++series_;
    api::ForEachLabel(series, [this](absl::string_view name, absl::string_view value) {
      const auto [entry, is_new] = values_.try_emplace(std::string(name));
      if (is_new) label_bytes_ += kEntryBytes + name.size();
      AddValue(value, &entry->second);
    });
  }

  // When memory gets scarce, the labels that still grow are only estimated.
  void AddValue(absl::string_view value, Values* values) {
    if (values->is_estimated()) return values->sketch.Add(value);
    if (!values->all.emplace(value).second) return;
    label_bytes_ += kEntryBytes + value.size();
    if (label_bytes_ < options_.query_bytes_max / 2 || values->all.size() < kEstimatedFrom) return;
    for (const std::string& one : values->all) {
      values->sketch.Add(one);
      label_bytes_ -= kEntryBytes + one.size();
    }
    label_bytes_ += kSketchBytes;
    values->all.clear();
  }

  void FinishMetric() {
    if (series_ == 0) return;
    std::multimap<uint64_t, absl::string_view, std::greater<>> labels;
    for (const auto& [name, values] : values_) {
      labels.emplace(
          values.is_estimated() ? std::min(values.sketch.Estimate(), series_) : values.all.size(),
          name);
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
  std::map<std::string, Values> values_;
  uint64_t label_bytes_ = 0;

  std::multimap<uint64_t, MetricSummary, std::greater<>> summaries_;
  uint64_t summary_bytes_ = 0;
  timeseries::v1::ListMetricsResponse response_;
};

}  // namespace

std::unique_ptr<SeriesAnswer> NewScanAnswer() { return std::make_unique<ScanAnswer>(); }

std::unique_ptr<SeriesAnswer> NewMetricsAnswer(const TimeseriesOptions& options) {
  return std::make_unique<MetricsAnswer>(options);
}

}  // namespace rasputin::server
