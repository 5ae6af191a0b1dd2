// Leaves out the points of a series that do not change the answer at any step of a graph.
//
// The hints of a query give the distance of its steps, but not their times. So the filter serves
// each grid that Prometheus may use: from the selector's start, from its end, and from 1970 as in a
// subquery. That misses a subquery with an `offset` inside, which is why a reader must ask for the
// filter. Whatever is kept beyond need changes no answer. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_STEP_FILTER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_STEP_FILTER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "prometheus/remote.pb.h"
#include "server/front/services/prometheus/series_points.h"

namespace rasputin::server {

// A copy of a new object serves one series.
class StepFilter {
 public:
  // Returns nullopt if the query has no steps, or too many.
  static std::optional<StepFilter> For(const prometheus::ReadHints& hints);

  // Takes the next points, and replaces them by those that are now known to be needed.
  void Filter(bool are_last, std::vector<SeriesPoint>* points);
  size_t MemoryBytes() const { return held_.capacity() * sizeof(Held); }

 private:
  // What a function needs of the points in its brackets.
  enum class Need : uint8_t { kAll, kLastTwo, kEnds, kEndsAndResets, kGreatest, kLeast };

  struct Held {
    SeriesPoint point;
    bool is_needed = false;
  };

  struct Grid {
    int64_t next_ms = 0;
    int64_t marked_ms = 0;  // All points of its earlier brackets up to here are marked.
  };

  static Need NeedOf(const prometheus::ReadHints& hints);
  void Hold(const SeriesPoint& point);
  void MarkStep(Grid* grid);
  void MarkBrackets(size_t begin, size_t end, Grid* grid);
  // Returns the place of the first point after this time.
  size_t After(int64_t time_ms) const;
  int64_t TimeAt(size_t place) const { return static_cast<int64_t>(held_[place].point.time_ms); }
  double ValueAt(size_t place) const;

  Need need_ = Need::kAll;
  int64_t step_ms_ = 0;
  int64_t range_ms_ = 0;
  int64_t end_ms_ = 0;
  std::vector<Grid> grids_;
  std::vector<Held> held_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_STEP_FILTER_H_
