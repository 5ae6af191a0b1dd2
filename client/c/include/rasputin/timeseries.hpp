// Defines Timeseries, which makes the calls for one collection of metrics, with options and
// results.
//
// Their fields are those of the C interface. Timeseries is thread-safe, and cheap to make.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TIMESERIES_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TIMESERIES_HPP_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "range.hpp"
#include "timeseries.h"

namespace rasputin {

// The labels of a series.
using Labels = std::map<std::string, std::string>;

// Describes a set of values. See rasputin_histogram.
struct Histogram {
  std::uint64_t count = 0;
  double sum = 0;
  double min = 0;
  double max = 0;
  double last = 0;
  Time last_time{};
  // These two have the same length.
  std::vector<std::int32_t> buckets{};
  std::vector<std::uint64_t> counts{};
  std::uint32_t buckets_joined = 0;
};

// Values of one series at one time, which is now by default. See rasputin_cell.
struct Cell {
  std::string metric{};
  Labels labels{};
  std::vector<double> values{};
  Time time{};
  Histogram histogram{};
  std::uint32_t level = 0;
};

// Why cells were not recorded.
enum class RefusalReason { kOther, kTooOld, kInFuture, kTooManySeries };

// The cells that were not recorded for one reason. See rasputin_refusal.
struct Refusal {
  RefusalReason reason = RefusalReason::kOther;
  std::string message{};
  std::vector<std::uint32_t> cells{};
};

// What was recorded. See rasputin_record_result.
struct RecordResult {
  std::uint64_t version = 0;
  bool early = false;
  std::vector<Refusal> refusals{};
};

// The options of recording. See rasputin_record_options.
struct RecordOptions {
  CallOptions call{};
  bool quorum = false;
};

// A label has one of some values, or with `negated` none of them.
struct LabelCondition {
  std::string label{};
  std::vector<std::string> values{};
  bool negated = false;
  std::string pattern{};
};

// The options of a query. See rasputin_query_options.
struct QueryOptions {
  CallOptions call{};
  std::vector<LabelCondition> conditions{};
  Time from{};
  Time to{};
  Duration step{};
  std::vector<double> quantiles{};
  std::vector<std::string> group_by{};
  bool with_buckets = false;
  std::uint64_t at = 0;
  std::uint64_t at_least_version = 0;
};

// The values of one group in one step. See rasputin_point.
struct Point {
  Labels labels{};
  Time time{};
  Histogram histogram{};
  std::vector<double> quantiles{};
  double error = 0;
  // See rasputin_point_details.
  std::optional<double> total{};
  std::uint64_t total_series = 0;
  std::vector<double> quantile_lows{};
  std::vector<double> quantile_highs{};
};

// The answer to a query. See rasputin_query_result.
struct QueryResult {
  std::vector<Point> points{};
  Time from{};
  std::chrono::milliseconds step{};
  std::uint64_t series = 0;
  std::uint64_t cells = 0;
  std::vector<std::string> notes{};
};

// The options of a scan of cells. See rasputin_cell_scan_options.
struct CellScanOptions {
  CallOptions call{};
  std::uint64_t at = 0;
};

// Says how many different values a label has within a metric.
struct LabelInfo {
  std::string label{};
  std::uint64_t values = 0;
};

// Describes a metric. See rasputin_metric_info.
struct MetricInfo {
  std::string metric{};
  std::uint64_t series = 0;
  std::vector<LabelInfo> labels{};
};

// The metrics with most series, most first. See rasputin_metric_list.
struct MetricList {
  std::vector<MetricInfo> metrics{};
  std::uint64_t series = 0;
  bool incomplete = false;
};

// The options of deleting series. See rasputin_delete_series_options.
struct DeleteSeriesOptions {
  CallOptions call{};
  std::vector<LabelCondition> conditions{};
  bool dry_run = false;
};

// Counts what was deleted. See rasputin_deleted_series.
struct DeletedSeries {
  std::uint64_t series = 0;
  std::uint64_t cells = 0;
};

namespace detail {

// The result points into both arguments.
inline std::vector<rasputin_label_condition> ToC(const std::vector<LabelCondition>& in,
                                                 std::vector<std::vector<rasputin_bytes>>* values) {
  std::vector<rasputin_label_condition> all;
  for (const LabelCondition& one : in) {
    values->push_back(AllToC<rasputin_bytes>(one.values));
    all.push_back({Bytes(one.label), values->back().data(), one.values.size(), one.negated,
                   Bytes(one.pattern)});
  }
  return all;
}

inline rasputin_histogram ToC(const Histogram& in) {
  // The library refuses the null that stands for lists of different lengths.
  const std::uint64_t* counts = in.counts.size() == in.buckets.size() ? in.counts.data() : nullptr;
  return {in.count,
          in.sum,
          in.min,
          in.max,
          in.last,
          ToC(in.last_time),
          in.buckets.data(),
          counts,
          std::max(in.buckets.size(), in.counts.size()),
          in.buckets_joined,
          {}};
}

inline Histogram From(const rasputin_histogram& in) {
  return {in.count,
          in.sum,
          in.min,
          in.max,
          in.last,
          TimeOf(in.last_time_ms),
          {in.buckets, in.buckets + in.bucket_count},
          {in.counts, in.counts + in.bucket_count},
          in.buckets_joined};
}

inline Cell From(const rasputin_cell& in) {
  return {From(in.metric),
          PairsFrom<Labels>(in.labels, in.label_count),
          {},
          TimeOf(in.time_ms),
          From(in.histogram),
          in.level};
}

inline Refusal From(const rasputin_refusal& in) {
  return {static_cast<RefusalReason>(in.reason), in.message, {in.cells, in.cells + in.cell_count}};
}

inline RecordResult From(const rasputin_record_result& in) {
  return {in.version, in.early, AllFrom<Refusal>(in.refusals, in.refusal_count, From)};
}

inline Point From(const rasputin_point& in) {
  const rasputin_point_details& more = *in.details;
  return {PairsFrom<Labels>(in.labels, in.label_count),
          TimeOf(in.time_ms),
          From(in.histogram),
          {in.quantiles, in.quantiles + in.quantile_count},
          in.error,
          more.total_series == 0 ? std::nullopt : std::optional(more.total),
          more.total_series,
          {more.quantile_lows, more.quantile_lows + more.bound_count},
          {more.quantile_highs, more.quantile_highs + more.bound_count}};
}

inline QueryResult From(const rasputin_query_result& in) {
  QueryResult result{AllFrom<Point>(in.points, in.count, From), TimeOf(in.from_ms),
                     std::chrono::milliseconds(in.step_ms), in.series, in.cells};
  for (std::size_t i = 0; i < in.note_count; ++i) result.notes.push_back(From(in.notes[i]));
  return result;
}

inline LabelInfo From(const rasputin_label_info& in) { return {From(in.label), in.values}; }

inline MetricInfo From(const rasputin_metric_info& in) {
  return {From(in.metric), in.series, AllFrom<LabelInfo>(in.labels, in.label_count, From)};
}

inline MetricList From(const rasputin_metric_list& in) {
  return {AllFrom<MetricInfo>(in.metrics, in.count, From), in.series, in.incomplete};
}

}  // namespace detail

// One collection of the type `timeseries`. Client::timeseries makes it.
class Timeseries {
 public:
  // Records 1 to 1,024 cells, each at most once. Check the refusals.
  Result<RecordResult> Record(const std::vector<Cell>& cells,
                              const RecordOptions& options = {}) const {
    std::vector<std::vector<rasputin_pair>> labels;
    std::vector<rasputin_cell> all;
    for (const Cell& cell : cells) {
      labels.push_back(detail::AllToC<rasputin_pair>(cell.labels));
      all.push_back({detail::Bytes(cell.metric),
                     labels.back().data(),
                     cell.labels.size(),
                     detail::ToC(cell.time),
                     cell.values.data(),
                     cell.values.size(),
                     detail::ToC(cell.histogram),
                     0,
                     {}});
    }
    const rasputin_record_options plain = {detail::ToC(options.call), options.quorum, {}};
    rasputin_record_result* out = nullptr;
    return detail::Take<RecordResult>(
        rasputin_timeseries_record(client_.get(), collection(), all.data(), all.size(), &plain,
                                   &out),
        &out, rasputin_record_result_free, detail::From);
  }

  // Adds up the cells of one metric by group and step.
  Result<QueryResult> Query(std::string_view metric, const QueryOptions& options = {}) const {
    std::vector<std::vector<rasputin_bytes>> values;
    const auto conditions = detail::ToC(options.conditions, &values);
    const auto group_by = detail::AllToC<rasputin_bytes>(options.group_by);
    const rasputin_query_options plain = {detail::ToC(options.call), conditions.data(),
                                          conditions.size(),         detail::ToC(options.from),
                                          detail::ToC(options.to),   options.step.ms(),
                                          options.quantiles.data(),  options.quantiles.size(),
                                          group_by.data(),           group_by.size(),
                                          options.with_buckets,      options.at,
                                          options.at_least_version,  {}};
    rasputin_query_result* out = nullptr;
    return detail::Take<QueryResult>(
        rasputin_timeseries_query(client_.get(), collection(), detail::Bytes(metric), &plain, &out),
        &out, rasputin_query_result_free, detail::From);
  }

  // Reads the stored cells of the metrics whose names begin with `prefix`.
  Range<Cell> Scan(std::string_view prefix = "", const CellScanOptions& options = {}) const {
    const rasputin_cell_scan_options plain = {detail::ToC(options.call), options.at, {}};
    rasputin_cell_scan* scan = nullptr;
    rasputin_error* const error =
        rasputin_cell_scan_open(client_.get(), collection(), detail::Bytes(prefix), &plain, &scan);
    return detail::RangeOf<Cell>(error, detail::Share(client_, scan, rasputin_cell_scan_free),
                                 rasputin_cell_scan_next, detail::From);
  }

  // Lists the metrics whose names begin with `prefix`.
  Result<MetricList> Metrics(std::string_view prefix = "", const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_metric_list* out = nullptr;
    return detail::Take<MetricList>(
        rasputin_timeseries_metrics(client_.get(), collection(), detail::Bytes(prefix), &plain,
                                    &out),
        &out, rasputin_metric_list_free, detail::From);
  }

  // Deletes series with all their cells. After any error some may be gone; repeat the call.
  Result<DeletedSeries> DeleteSeries(std::string_view metric,
                                     const DeleteSeriesOptions& options = {}) const {
    std::vector<std::vector<rasputin_bytes>> values;
    const auto conditions = detail::ToC(options.conditions, &values);
    const rasputin_delete_series_options plain = {
        detail::ToC(options.call), conditions.data(), conditions.size(), options.dry_run, {}};
    rasputin_deleted_series out{};
    rasputin_error* const error = rasputin_timeseries_delete_series(
        client_.get(), collection(), detail::Bytes(metric), &plain, &out);
    if (error != nullptr) return detail::Check(error).error();
    return DeletedSeries{out.series, out.cells};
  }

 private:
  friend class Client;
  Timeseries(detail::ClientHandle client, std::string_view collection)
      : client_(std::move(client)), collection_(collection) {}

  const char* collection() const { return detail::Text(collection_); }

  detail::ClientHandle client_;
  std::string collection_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TIMESERIES_HPP_
