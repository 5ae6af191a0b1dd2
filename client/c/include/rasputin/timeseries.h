// Declares the calls for collections of the type `timeseries`; see docs/guide/time-series.md.
//
// Metrics and labels are UTF-8, and times count from 1970. The calls are thread-safe, but only one
// thread at a time may use a scan.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TIMESERIES_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TIMESERIES_H_

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

// Describes a set of values. docs/guide/time-series.md defines the buckets.
typedef struct rasputin_histogram {
  uint64_t count;
  double sum;
  double min;
  double max;
  // The value with the latest time, and that time.
  double last;
  int64_t last_time_ms;
  // The buckets that have values, and the number of values in each.
  const int32_t* buckets;
  const uint64_t* counts;
  size_t bucket_count;
  uint32_t buckets_joined;
  uint64_t reserved[2];
} rasputin_histogram;

// Values of one series at one time.
typedef struct rasputin_cell {
  rasputin_bytes metric;
  const rasputin_pair* labels;
  size_t label_count;
  // The default is now. In a scan, it is the beginning of the cell's interval.
  int64_t time_ms;
  // Single values to record.
  const double* values;
  size_t value_count;
  // Values that are already counted.
  rasputin_histogram histogram;
  // A scan sets the level of the cell, and recording ignores it.
  uint32_t level;
  uint64_t reserved[2];
} rasputin_cell;

// Why cells were not recorded. Later versions may add reasons.
typedef enum rasputin_refusal_reason {
  RASPUTIN_REFUSED_OTHER = 0,
  RASPUTIN_REFUSED_TOO_OLD = 1,
  RASPUTIN_REFUSED_IN_FUTURE = 2,
  RASPUTIN_REFUSED_TOO_MANY_SERIES = 3
} rasputin_refusal_reason;

// The cells that were not recorded for one reason.
typedef struct rasputin_refusal {
  rasputin_refusal_reason reason;
  const char* message;
  // These are indexes into the cells of the call.
  const uint32_t* cells;
  size_t cell_count;
  uint64_t reserved[2];
} rasputin_refusal;

// What was recorded. All cells count that no refusal names.
typedef struct rasputin_record_result {
  uint64_t version;
  // The answer came before a quorum had all cells.
  bool early;
  const rasputin_refusal* refusals;
  size_t refusal_count;
} rasputin_record_result;

// The options of recording.
typedef struct rasputin_record_options {
  rasputin_call_options call;
  // Rules out a leader-only acknowledgement.
  bool quorum;
  uint64_t reserved[4];
} rasputin_record_options;

// Records 1 to 1,024 cells, each at most once. Check the refusals. `result` may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_timeseries_record(
    rasputin_client* client, const char* collection, const rasputin_cell* cells, size_t count,
    const rasputin_record_options* options, rasputin_record_result** result) RASPUTIN_NOEXCEPT;
// Frees the result of recording.
void rasputin_record_result_free(rasputin_record_result* result) RASPUTIN_NOEXCEPT;

// A label has one of some values, or with `negated` none of them.
typedef struct rasputin_label_condition {
  rasputin_bytes label;
  const rasputin_bytes* values;
  size_t value_count;
  bool negated;
  // Instead of `values`, a regular expression in the syntax of RE2 that matches the whole value.
  rasputin_bytes pattern;
} rasputin_label_condition;

// The options of a query. By default it adds all values of a metric up to one point.
typedef struct rasputin_query_options {
  rasputin_call_options call;
  // A series counts if it meets all of these.
  const rasputin_label_condition* conditions;
  size_t condition_count;
  // Cells count if they end after `from_ms` and begin before `to_ms`.
  int64_t from_ms;
  int64_t to_ms;
  // There is a point for each step of this length.
  int64_t step_ms;
  // Each of these lies from 0 to 1.
  const double* quantiles;
  size_t quantile_count;
  // Series that agree in these labels form a group.
  const rasputin_bytes* group_by;
  size_t group_by_count;
  // The points include their buckets.
  bool with_buckets;
  // These work as for a get.
  uint64_t at;
  uint64_t at_least_version;
  uint64_t reserved[4];
} rasputin_query_options;

// What a point has no room for.
typedef struct rasputin_point_details {
  // The sum of the last values of this many series, which is the figure for a gauge. Counters and
  // histograms of OpenTelemetry have no series here.
  double total;
  uint64_t total_series;
  // The true value of each quantile lies between these.
  const double* quantile_lows;
  const double* quantile_highs;
  size_t bound_count;
} rasputin_point_details;

// The values of one group in one step.
typedef struct rasputin_point {
  // The labels are ordered by name.
  const rasputin_pair* labels;
  size_t label_count;
  int64_t time_ms;
  rasputin_histogram histogram;
  // These are the quantiles that were asked for. One with the true value v is off by at most
  // `error` times |v|.
  const double* quantiles;
  size_t quantile_count;
  double error;
  const rasputin_point_details* details;
  uint64_t reserved[1];
} rasputin_point;

// The answer to a query.
typedef struct rasputin_query_result {
  // The points that have values are ordered by group and then by time.
  const rasputin_point* points;
  size_t count;
  // These are the options after rounding to the stored intervals.
  int64_t from_ms;
  int64_t step_ms;
  // This many series and cells were added up.
  uint64_t series;
  uint64_t cells;
  // Sentences for people about what may surprise, such as a label that no series has.
  const rasputin_bytes* notes;
  size_t note_count;
} rasputin_query_result;

// Adds up the cells of one metric by group and step.
RASPUTIN_NODISCARD rasputin_error* rasputin_timeseries_query(
    rasputin_client* client, const char* collection, rasputin_bytes metric,
    const rasputin_query_options* options, rasputin_query_result** result) RASPUTIN_NOEXCEPT;
// Frees the answer to a query.
void rasputin_query_result_free(rasputin_query_result* result) RASPUTIN_NOEXCEPT;

// Reads cells as they are stored, in the order of series and time.
typedef struct rasputin_cell_scan rasputin_cell_scan;

// The options of a scan of cells.
typedef struct rasputin_cell_scan_options {
  rasputin_call_options call;
  // Reads the state at this version, which a snapshot holds.
  uint64_t at;
  uint64_t reserved[4];
} rasputin_cell_scan_options;

// Begins to read the cells of the metrics whose names begin with `prefix`.
RASPUTIN_NODISCARD rasputin_error* rasputin_cell_scan_open(
    rasputin_client* client, const char* collection, rasputin_bytes prefix,
    const rasputin_cell_scan_options* options, rasputin_cell_scan** scan) RASPUTIN_NOEXCEPT;
// Lends the next cell until the next call, or gives null at the end.
RASPUTIN_NODISCARD rasputin_error* rasputin_cell_scan_next(
    rasputin_cell_scan* scan, const rasputin_cell** cell) RASPUTIN_NOEXCEPT;
// Frees a scan of cells.
void rasputin_cell_scan_free(rasputin_cell_scan* scan) RASPUTIN_NOEXCEPT;

// Says how many different values a label has within a metric.
typedef struct rasputin_label_info {
  rasputin_bytes label;
  uint64_t values;
} rasputin_label_info;

// Describes a metric.
typedef struct rasputin_metric_info {
  rasputin_bytes metric;
  uint64_t series;
  // These are the ten labels with most values.
  const rasputin_label_info* labels;
  size_t label_count;
  uint64_t reserved[2];
} rasputin_metric_info;

// The metrics with most series, most first.
typedef struct rasputin_metric_list {
  const rasputin_metric_info* metrics;
  size_t count;
  // This many series were counted.
  uint64_t series;
  // There were too many to count or to list. A longer prefix shows the others.
  bool incomplete;
} rasputin_metric_list;

// Lists the metrics whose names begin with `prefix`.
RASPUTIN_NODISCARD rasputin_error* rasputin_timeseries_metrics(
    rasputin_client* client, const char* collection, rasputin_bytes prefix,
    const rasputin_call_options* call, rasputin_metric_list** list) RASPUTIN_NOEXCEPT;
// Frees a list of metrics.
void rasputin_metric_list_free(rasputin_metric_list* list) RASPUTIN_NOEXCEPT;

// The options of deleting series. By default all series of the metric go.
typedef struct rasputin_delete_series_options {
  // The timeout holds for each portion.
  rasputin_call_options call;
  // A series is deleted if it meets all of these.
  const rasputin_label_condition* conditions;
  size_t condition_count;
  // Only counts the series.
  bool dry_run;
  uint64_t reserved[4];
} rasputin_delete_series_options;

// Counts what was deleted, without portions whose answers were lost.
typedef struct rasputin_deleted_series {
  uint64_t series;
  uint64_t cells;
  uint64_t reserved[2];
} rasputin_deleted_series;

// Deletes series with all their cells, in portions. After any error some may be gone, and the call
// is safe to repeat. `result` may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_timeseries_delete_series(
    rasputin_client* client, const char* collection, rasputin_bytes metric,
    const rasputin_delete_series_options* options,
    rasputin_deleted_series* result) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TIMESERIES_H_
