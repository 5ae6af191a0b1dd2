// Holds all that a cell of a time series says, as histogram.h keeps it and cell_writer.h writes it.
//
// Each value is counted in `counted` and in exactly one bucket or span, or else it is a sample.

#ifndef RASPUTIN_API_TIMESERIES_CELL_CONTENTS_H_
#define RASPUTIN_API_TIMESERIES_CELL_CONTENTS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "api/timeseries/bucket_counts.h"
#include "api/timeseries/cell_parts.h"

namespace rasputin::api {

struct CellContents {
  bool has_relative() const { return zeros != 0 || !positive.empty() || !negative.empty(); }
  bool has_spans() const { return !spans.empty() || !exponential.empty(); }

  CellSummary counted;
  MetricKind kind = MetricKind::kUnknown;
  // These three are the relative buckets.
  uint64_t zeros = 0;
  BucketCounts positive;
  BucketCounts negative;
  BucketCounts shifted;
  std::vector<Span> spans;  // They ascend by their low ends, and then by their high ends.
  ExponentialBuckets exponential;
  std::vector<LastPoint> last_points;  // They ascend by stream.
  std::vector<Sample> samples;         // They ascend by time.
  bool packs = false;                  // The samples are encoded by PackSamples, and never thinned.
  std::string unit;
  std::string points;  // Only servers read these totals, whose growth is not in `counted`.
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_CELL_CONTENTS_H_
