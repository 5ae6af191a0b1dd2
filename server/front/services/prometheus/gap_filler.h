// Joins two copies of a series, which two Prometheus servers have scraped from one target.
//
// It gives all points of the first copy, and those of the second only where the first has a gap.
// Taking both would double `count_over_time`. And a sample's time is only near that of its scrape,
// so a counter could seem to fall between two close ones. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_GAP_FILLER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_GAP_FILLER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "server/front/services/prometheus/selector.h"
#include "server/front/services/prometheus/series_points.h"

namespace rasputin::server {

class GapFiller final : public PointSource {
 public:
  // The window must outlive the object. Behind the last point of the first copy, the second gives
  // none after `open_until_ms`, unless the first goes on behind the window.
  GapFiller(std::unique_ptr<PointSource> first, std::unique_ptr<PointSource> second,
            const SampleWindow* window, uint64_t open_until_ms)
      : first_(std::move(first)),
        second_(std::move(second)),
        window_(window),
        open_until_ms_(open_until_ms) {}

  const SeriesPoint* Peek() override;
  void Pop() override;
  bool GoesOn() const override { return first_->GoesOn(); }

 private:
  void TakeSpare();
  // `next` is the first copy's point after the spare one, or null.
  bool SpareFillsGap(const SeriesPoint* next) const;

  const std::unique_ptr<PointSource> first_;
  const std::unique_ptr<PointSource> second_;
  const SampleWindow* const window_;
  const uint64_t open_until_ms_;
  std::optional<uint64_t> first_ms_;   // The time of the last point that the first copy gave.
  std::optional<uint64_t> second_ms_;  // That of the last point taken from the second.
  std::optional<SeriesPoint> spare_;   // That point, unless it has been passed.
  uint64_t interval_ms_ = 0;           // Its distance from its nearest neighbour.
  bool gives_spare_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_GAP_FILLER_H_
