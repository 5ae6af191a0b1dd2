// Turns the points of an OTLP export into cells, one portion at a time.
//
// A repeated export gives the same cells in the same portions at any node.
// docs/guide/time-series.md maps each kind of
// point. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_READER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_READER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "server/front/services/timeseries/cell_source.h"
#include "server/front/services/timeseries/otlp_labels.h"
#include "server/front/services/timeseries/otlp_point.h"
#include "server/front/services/timeseries/otlp_resource.h"

namespace rasputin::server {

class OtlpReader final : public CellSource {
 public:
  // Finds the points without parsing them.
  absl::Status Open(absl::Cord message, IngestTarget target) override;
  std::optional<uint64_t> Fingerprint() const override;
  bool AtEnd() const override {
    return next_ == points_.size() && reports_.empty() && idle_resource_.empty();
  }
  CellPortion Next() override;
  CallResult Answer(const IngestResult& result) const override;

 private:
  // What the points of one list share.
  struct PointList {
    absl::string_view resource;
    absl::string_view scope;
    absl::string_view name;
    absl::string_view unit;
    uint32_t kind = 0;  // The number of its field in the Metric.
    bool is_cumulative = false;
    bool is_gauge = false;
    bool is_of_host = false;  // It counts since a host's boot, whatever start an SDK gives it.
  };
  struct FoundPoint {
    absl::string_view bytes;
    uint32_t list = 0;
    uint32_t cells_max = 1;
  };
  // The first point of a resource in one minute.
  struct Report {
    absl::string_view resource;
    uint64_t time_ms = 0;
  };

  // These return false if the bytes are malformed or have too many points.
  bool FindInResource(absl::string_view resource_metrics);
  bool FindInMetric(absl::string_view metric, PointList list);

  // These do nothing if they were last called for the same part. They return the bytes read.
  size_t EnterResource(absl::string_view resource);
  size_t EnterList(uint32_t list);
  absl::Status Convert(const PointList& list, absl::string_view bytes, CellPortion* portion);
  // These work on `point_`.
  absl::StatusOr<std::string> SeriesOfPoint(absl::string_view metric, absl::string_view quantile);
  absl::Status AddValue(const PointList& list, CellPortion* portion);
  absl::Status AddEnd(const PointList& list, CellPortion* portion);
  absl::Status MakeCumulative(const PointList& list, storage::v1::RecordedCell* cell);
  // Returns whether the first total of the stream may have values that are not new.
  bool MayHavePast(const PointList& list) const;
  void NoteStart(const PointList& list, size_t cell, CellPortion* portion) const;
  void NoteExport(const PointList& list, CellPortion* portion) const;
  bool IsOfSdk() const { return resource_.is_sdk && !is_scraped_ && !is_derived_; }
  bool IsOfInstance() const { return IsOfSdk() && resource_.has_instance_id; }
  // Returns false, and does nothing, unless other processes may add to the same gauge.
  bool MakeShare(const PointList& list, storage::v1::RecordedCell* cell) const;
  absl::Status AddQuantiles(const PointList& list, CellPortion* portion);
  void NoteReport(const PointList& list);
  // Turns reports into cells of `target_info`, while the portion has room.
  void AddTargetInfo(size_t bytes, CellPortion* portion);
  std::string EncodeEnd(api::MetricKind kind, absl::string_view unit);
  std::string EncodeGauge(double value, absl::string_view unit);

  absl::Cord message_;  // It is flat.
  IngestTarget target_;
  std::optional<ResourceChoice> choice_;
  std::vector<PointList> lists_;
  std::vector<FoundPoint> points_;
  size_t cells_max_ = 0;
  size_t next_ = 0;
  absl::string_view idle_resource_;  // That of an export without points, until it is noted.
  std::map<std::pair<uint64_t, uint64_t>, Report> reports_;  // By resource's hash and minute.
  const char* described_ = nullptr;  // The resource whose series is `target_info_`.
  std::string target_info_;
  // These describe the resource, the scope and the list that were entered last.
  std::optional<const char*> resource_bytes_;
  OtlpResource resource_;
  std::optional<const char*> scope_;
  absl::Status scope_status_;
  uint64_t scope_hash_ = 0;
  uint64_t library_hash_ = 0;  // It leaves out the scope's version.
  bool is_scraped_ = false;    // The scope is a receiver of the Collector.
  bool is_derived_ = false;    // A Collector has made the metrics from other data.
  std::optional<uint32_t> list_;
  uint64_t list_hash_ = 0;
  uint64_t declared_list_hash_ = 0;  // It has only what the resource declares as its identity.
  // These keep their memory from point to point.
  OtlpPoint point_;
  api::LabelViews own_labels_;
  api::LabelViews labels_;
  api::Histogram histogram_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_READER_H_
