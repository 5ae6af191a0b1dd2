// The columns of a map, and how the reported columns of the stores count in them.
//
// Columns before the oldest record of any store are left out. So is the last column while a store
// cannot tell its load yet. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_TIME_AXIS_H_
#define RASPUTIN_SERVER_FRONT_HEAT_TIME_AXIS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "rasputin/heat/v1/heat.pb.h"
#include "server/front/heat/key_axis.h"
#include "server/front/heat/window.h"

namespace rasputin::server::heat_map {

// A reported column that overlaps a column of the map.
struct ColumnShare {
  size_t report = 0;
  const heat::v1::ReportedColumn* column = nullptr;
  double per_second = 0;  // Its counts times this are its part of the mean in the map's column.
};

class TimeAxis {
 public:
  // The messages of the reports must outlive the object.
  TimeAxis(const Window& asked, const std::vector<CheckedReport>& reports);

  const Window& window() const { return window_; }
  // Returns the shares of each column.
  const std::vector<std::vector<ColumnShare>>& shares() const { return shares_; }
  // Returns whether the store knows what it served in this column.
  bool Knows(const CheckedReport& report, int64_t column) const;

 private:
  // Returns where the part of a column begins that any store knows.
  int64_t KnownStartOf(int64_t column) const;
  void AddShares(size_t index, const heat::v1::HeatReport& report);

  Window window_;
  int64_t oldest_ms_ = 0;
  std::vector<std::vector<ColumnShare>> shares_;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_TIME_AXIS_H_
