// Implements rasputin/timeseries.h over the Timeseries of the C++ client.
//
// The nodes check the values, so this file only copies them.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/views.h"

struct rasputin_cell_scan
    : rasputin::client::c::Cursor<rasputin::timeseries::v1::ScanResponse, rasputin_cell> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

namespace series = timeseries::v1;

using HeldRecorded = Held<rasputin_record_result, series::RecordResponse>;
using HeldPoints = Held<rasputin_query_result, series::QueryResponse>;
using HeldMetrics = Held<rasputin_metric_list, series::ListMetricsResponse>;

template <typename T>
void CopyNumbers(absl::Span<const T> numbers, google::protobuf::RepeatedField<T>* copy) {
  copy->Add(numbers.begin(), numbers.end());
}

void CopyHistogram(const rasputin_histogram& given, Arguments* arguments, series::Histogram* copy) {
  copy->set_count(given.count);
  copy->set_sum(given.sum);
  copy->set_min(given.min);
  copy->set_max(given.max);
  copy->set_last(given.last);
  copy->set_last_time_ms(arguments->NotNegative(given.last_time_ms, "the time of the last value"));
  CopyNumbers(arguments->Items(given.buckets, given.bucket_count, "the list of buckets"),
              copy->mutable_buckets());
  CopyNumbers(arguments->Items(given.counts, given.bucket_count, "the list of counts"),
              copy->mutable_counts());
  copy->set_buckets_joined(given.buckets_joined);
}

void CopyCell(const rasputin_cell& cell, Arguments* arguments, series::Cell* copy) {
  arguments->Options(&cell);
  copy->set_metric(arguments->Text(cell.metric, "the name of the metric"));
  arguments->CopyPairs(cell.labels, cell.label_count, "the list of labels", copy->mutable_labels());
  copy->set_time_ms(arguments->NotNegative(cell.time_ms, "the time"));
  CopyNumbers(arguments->Items(cell.values, cell.value_count, "the list of values"),
              copy->mutable_values());
  const rasputin_histogram& histogram = arguments->Options(&cell.histogram);
  if (histogram.count != 0 || histogram.bucket_count != 0) {
    CopyHistogram(histogram, arguments, copy->mutable_histogram());
  }
}

template <typename Options, typename Request>
void CopyConditions(const Options& options, Arguments* arguments, Request* request) {
  for (const rasputin_label_condition& given :
       arguments->Items(options.conditions, options.condition_count, "the list of conditions")) {
    series::Condition* const condition = request->add_conditions();
    condition->set_label(arguments->Text(given.label, "the name of a label"));
    for (const rasputin_bytes& value :
         arguments->Items(given.values, given.value_count, "the list of values")) {
      condition->add_values(arguments->Text(value, "the value of a label"));
    }
    condition->set_negated(given.negated);
    condition->set_pattern(arguments->Text(given.pattern, "the pattern"));
  }
}

series::QueryRequest QueryRequestOf(const rasputin_query_options& options, Arguments* arguments) {
  series::QueryRequest request;
  CopyConditions(options, arguments, &request);
  request.set_from_ms(arguments->NotNegative(options.from_ms, "the beginning"));
  request.set_to_ms(arguments->NotNegative(options.to_ms, "the end"));
  request.set_step_ms(arguments->NotNegative(options.step_ms, "the step"));
  CopyNumbers(arguments->Items(options.quantiles, options.quantile_count, "the list of quantiles"),
              request.mutable_quantiles());
  for (const rasputin_bytes& label :
       arguments->Items(options.group_by, options.group_by_count, "the list `group_by`")) {
    request.add_group_by(arguments->Text(label, "the name of a label"));
  }
  request.set_with_buckets(options.with_buckets);
  request.set_at(options.at);
  request.set_at_least_version(options.at_least_version);
  return request;
}

rasputin_histogram HistogramOf(const series::Histogram& in) {
  return {in.count(),
          in.sum(),
          in.min(),
          in.max(),
          in.last(),
          static_cast<int64_t>(in.last_time_ms()),
          in.buckets().data(),
          in.counts().data(),
          static_cast<size_t>(std::min(in.buckets_size(), in.counts_size())),
          in.buckets_joined(),
          {}};
}

rasputin_refusal RefusalOf(const series::Refusal& in) {
  const bool known = in.reason() > 0 && int{in.reason()} <= RASPUTIN_REFUSED_TOO_MANY_SERIES;
  return {known ? static_cast<rasputin_refusal_reason>(in.reason()) : RASPUTIN_REFUSED_OTHER,
          in.message().c_str(),
          in.cells().data(),
          static_cast<size_t>(in.cells_size()),
          {}};
}

rasputin_point_details PointDetailsOf(const series::Point& point) {
  return {point.total(), point.total_series(), point.quantile_lows().data(),
          point.quantile_highs().data(),
          static_cast<size_t>(std::min(point.quantile_lows_size(), point.quantile_highs_size()))};
}

rasputin_point PointOf(const series::Point& point, Lists* lists) {
  rasputin_point view{};
  lists->AddPairs(point.labels(), &view.labels, &view.label_count);
  view.time_ms = static_cast<int64_t>(point.time_ms());
  view.histogram = HistogramOf(point.histogram());
  view.quantiles = point.quantiles().data();
  view.quantile_count = static_cast<size_t>(point.quantiles_size());
  view.error = point.error();
  size_t one = 0;
  lists->Add(absl::MakeConstSpan(&point, 1), &view.details, &one, PointDetailsOf);
  return view;
}

rasputin_metric_info MetricOf(const series::MetricSummary& metric, Lists* lists) {
  rasputin_metric_info view{};
  view.metric = ViewOf(metric.metric());
  view.series = metric.series();
  lists->Add(metric.labels(), &view.labels, &view.label_count, [](const series::LabelSummary& one) {
    return rasputin_label_info{ViewOf(one.label()), one.values()};
  });
  return view;
}

void UnpackCells(const series::ScanResponse& page, Lists* lists,
                 std::vector<rasputin_cell>* cells) {
  for (const series::Cell& cell : page.cells()) {
    rasputin_cell& view = cells->emplace_back();
    view.metric = ViewOf(cell.metric());
    lists->AddPairs(cell.labels(), &view.labels, &view.label_count);
    view.time_ms = static_cast<int64_t>(cell.time_ms());
    view.histogram = HistogramOf(cell.histogram());
    view.level = cell.level();
  }
}

}  // namespace

extern "C" {

rasputin_error* rasputin_timeseries_record(rasputin_client* client, const char* collection,
                                           const rasputin_cell* cells, size_t count,
                                           const rasputin_record_options* options,
                                           rasputin_record_result** result) noexcept {
  Call call(client, options);
  call.Clear(result);
  series::RecordRequest request;
  request.set_collection(call.Collection(collection));
  request.set_durability(DurabilityOf(call.Options(options).quorum));
  for (const rasputin_cell& cell : call.Items(cells, count, "the list of cells")) {
    CopyCell(cell, &call, request.add_cells());
  }
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<series::RecordResponse> done = call.timeseries().Record(std::move(request));
  if (!done.ok() || result == nullptr) return call.End(done.status(), Effect::kWrites);
  auto* const held = new HeldRecorded(*std::move(done));
  held->version = held->message.version();
  held->early = held->message.early();
  held->lists.Add(held->message.refusals(), &held->refusals, &held->refusal_count, RefusalOf);
  *result = held;
  return nullptr;
}

void rasputin_record_result_free(rasputin_record_result* result) noexcept {
  HeldRecorded::Free(result);
}

rasputin_error* rasputin_timeseries_query(rasputin_client* client, const char* collection,
                                          rasputin_bytes metric,
                                          const rasputin_query_options* options,
                                          rasputin_query_result** result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  series::QueryRequest request = QueryRequestOf(call.Options(options), &call);
  request.set_collection(call.Collection(collection));
  request.set_metric(call.Text(metric, "the name of the metric"));
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<series::QueryResponse> found = call.timeseries().Query(request);
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldPoints(*std::move(found));
  held->lists.Add(held->message.points(), &held->points, &held->count,
                  [held](const series::Point& point) { return PointOf(point, &held->lists); });
  held->from_ms = static_cast<int64_t>(held->message.from_ms());
  held->step_ms = static_cast<int64_t>(held->message.step_ms());
  held->series = held->message.series();
  held->cells = held->message.cells();
  held->lists.Add(held->message.notes(), &held->notes, &held->note_count,
                  [](const std::string& note) { return ViewOf(note); });
  *result = held;
  return nullptr;
}

void rasputin_query_result_free(rasputin_query_result* result) noexcept {
  HeldPoints::Free(result);
}

rasputin_error* rasputin_cell_scan_open(rasputin_client* client, const char* collection,
                                        rasputin_bytes prefix,
                                        const rasputin_cell_scan_options* options,
                                        rasputin_cell_scan** scan) noexcept {
  auto cursor = std::make_unique<rasputin_cell_scan>(client, options);
  Call& call = cursor->call;
  call.Out(scan, "the place for the scan");
  series::ScanRequest request;
  request.set_collection(call.Collection(collection));
  request.set_prefix(call.Text(prefix, "the prefix"));
  request.set_at(call.Options(options).at);
  if (rasputin_error* error = call.Begin()) return error;
  const auto fetch = [&call, request,
                      more = true](series::ScanResponse* page) mutable -> absl::StatusOr<bool> {
    if (!more) return false;
    absl::StatusOr<series::ScanResponse> found = call.timeseries().Scan(request);
    if (!found.ok()) return found.status();
    *page = *std::move(found);
    request.set_page_token(page->next_page_token());
    more = !page->next_page_token().empty();
    return true;
  };
  cursor->Start(fetch, UnpackCells);
  *scan = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_cell_scan_next(rasputin_cell_scan* scan,
                                        const rasputin_cell** cell) noexcept {
  return rasputin_cell_scan::Next(scan, cell);
}

void rasputin_cell_scan_free(rasputin_cell_scan* scan) noexcept { FreeHandle(scan); }

rasputin_error* rasputin_timeseries_metrics(rasputin_client* client, const char* collection,
                                            rasputin_bytes prefix,
                                            const rasputin_call_options* options,
                                            rasputin_metric_list** list) noexcept {
  Call call(client, options);
  call.Out(list, "the place for the list");
  series::ListMetricsRequest request;
  request.set_collection(call.Collection(collection));
  request.set_prefix(call.Text(prefix, "the prefix"));
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<series::ListMetricsResponse> found = call.timeseries().ListMetrics(request);
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldMetrics(*std::move(found));
  held->lists.Add(
      held->message.metrics(), &held->metrics, &held->count,
      [held](const series::MetricSummary& metric) { return MetricOf(metric, &held->lists); });
  held->series = held->message.series();
  held->incomplete = held->message.incomplete();
  *list = held;
  return nullptr;
}

void rasputin_metric_list_free(rasputin_metric_list* list) noexcept { HeldMetrics::Free(list); }

rasputin_error* rasputin_timeseries_delete_series(rasputin_client* client, const char* collection,
                                                  rasputin_bytes metric,
                                                  const rasputin_delete_series_options* options,
                                                  rasputin_deleted_series* result) noexcept {
  Call call(client, options);
  if (result != nullptr) *result = {};
  series::DeleteSeriesRequest request;
  request.set_collection(call.Collection(collection));
  request.set_metric(call.Text(metric, "the name of the metric"));
  CopyConditions(call.Options(options), &call, &request);
  request.set_dry_run(call.Options(options).dry_run);
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<series::DeleteSeriesResponse> done = call.timeseries().DeleteSeries(request);
  if (done.ok() && result != nullptr) *result = {done->series(), done->cells(), {}};
  return call.End(done.status(), request.dry_run() ? Effect::kReads : Effect::kWrites);
}

}  // extern "C"
}  // namespace rasputin::client::c
