// Reads the samples and native histograms of one series from its cells, in the order of time.
//
// Cells are decoded one after another, so a series of years takes little more memory than its
// cells. A cell from before cluster version 14 has only its newest native histogram. If it is long,
// PromQL needs more, so the line from the one before gets further points, as in sample_times.h. The
// classes are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SERIES_POINTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SERIES_POINTS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "prometheus/remote.pb.h"
#include "server/front/services/prometheus/native_buckets.h"
#include "server/front/services/prometheus/selector.h"

namespace rasputin::server {

struct HeldCell {
  uint64_t start_ms = 0;
  uint64_t interval_ms = 0;
  bool is_rolled_up = false;
  std::string bytes;
  // CellTimes explains these.
  uint64_t since_ms = 0;
  bool is_inner = false;
};

// It is one native histogram as it was sent, or else a line between two.
struct NativeLine {
  std::string exact;
  NativeBuckets from;
  NativeBuckets to;
};

struct SeriesPoint {
  // The point must be a native histogram.
  prometheus::Histogram ToHistogram() const;

  uint64_t time_ms = 0;
  uint64_t bits = 0;  // The bits of a double: the value, or the share of `native` that is passed.
  std::shared_ptr<const NativeLine> native = nullptr;
};

class PointSource {
 public:
  virtual ~PointSource() = default;
  // Returns the next point, which is valid until the next call, or null at the end. The times
  // ascend strictly.
  virtual const SeriesPoint* Peek() = 0;
  // Passes the point that Peek has just returned.
  virtual void Pop() = 0;
  // Once Peek has returned null, this tells whether a point is known behind the window.
  virtual bool GoesOn() const { return false; }
};

bool HasNativeHistograms(const api::Histogram& cell);

class CellPoints final : public PointSource {
 public:
  // What the sources of one series tell their owner.
  struct Report {
    uint64_t bytes = 0;       // The memory that they have taken besides their cells.
    bool is_damaged = false;  // A cell is malformed.
  };

  // The cells may overlap. Both pointers must outlive the object.
  CellPoints(std::vector<HeldCell> cells, const SampleWindow* window, Report* report);

  const SeriesPoint* Peek() override {
    if (next_ == settled_) Settle();
    return next_ < settled_ ? &points_[next_] : nullptr;
  }
  void Pop() override { ++next_; }
  bool GoesOn() const override { return goes_on_; }

 private:
  struct Native {
    uint64_t time_ms;
    NativeBuckets buckets;
  };

  void Settle();
  void Decode(const HeldCell& cell);
  // Returns the time of the first histogram of the chains.
  uint64_t AddChains(absl::string_view points);
  void AddNative(const HeldCell& cell, const api::LastPoint& last_point, uint64_t exact_from_ms);
  void LeadUpTo(uint64_t start_ms, const Native& end);
  // Adds the points after `from_ms` and before `to_ms`.
  void AddLine(uint64_t from_ms, NativeBuckets from, uint64_t to_ms, NativeBuckets to);
  void Add(SeriesPoint point);

  std::vector<HeldCell> cells_;
  const SampleWindow* const window_;
  Report* const report_;
  size_t next_cell_ = 0;
  api::Histogram cell_;
  std::optional<Native> last_native_;
  uint64_t native_spacing_ms_ = 0;  // If this is not 0, it is enough that histograms are so close.

  std::vector<SeriesPoint> points_;
  size_t next_ = 0;
  size_t settled_ = 0;    // No later cell has a point before these.
  uint64_t open_ms_ = 0;  // The points before this time have been passed.
  bool goes_on_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SERIES_POINTS_H_
