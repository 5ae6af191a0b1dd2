// Turns the points of an OTLP export into cells, one portion at a time.
//
// The cells and their portions depend only on the bytes, so a repeated export gives the same ones
// at any node. docs/guide/time-series.md maps each kind of point. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_OTLP_READER_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_OTLP_READER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/format/wire.h"
#include "server/front/calls/timeseries/series_requests.h"

namespace rasputin::server {

class OtlpReader {
 public:
  // Finds the points without parsing them. The error is INVALID_ARGUMENT.
  absl::Status Open(absl::Cord message);

  // Returns a hash of the message.
  uint64_t Fingerprint() const;
  size_t points() const { return points_.size(); }
  bool AtEnd() const { return next_ == points_.size(); }
  // Returns cells that fit one Record. There may be none.
  RecordedCells Next();

  // Notes points that were left out. The first few different reasons are kept.
  void Reject(size_t points, absl::string_view reason);
  size_t rejected() const { return rejected_; }
  const std::string& reasons() const { return reasons_; }
  // Returns the encoded ExportMetricsServiceResponse.
  absl::Cord Response() const;

 private:
  struct Point {
    kv::ByteSpan resource;
    kv::ByteSpan name;
    kv::ByteSpan bytes;
    uint32_t kind = 0;  // The number of its list's field in the Metric.
    bool cumulative = false;
  };

  // These return false if the bytes are malformed or have too many points.
  bool FindInResource(const kv::WireReader& resource);
  bool FindInMetric(const kv::WireReader& metric, Point point);
  absl::Status Convert(const Point& point, RecordedCells* cells);
  absl::Status ReadResource(kv::ByteSpan resource);
  absl::string_view View(kv::ByteSpan span) const;

  absl::Cord message_;  // It is flat.
  std::vector<Point> points_;
  size_t next_ = 0;
  // These describe the resource that was read last.
  uint64_t resource_offset_ = 0;
  absl::Status resource_status_;
  timeseries::v1::Cell resource_labels_;
  size_t rejected_ = 0;
  std::string reasons_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_OTLP_READER_H_
