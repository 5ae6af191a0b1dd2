// See time_axis.h.

#include "server/front/heat/time_axis.h"

#include <algorithm>

namespace rasputin::server::heat_map {
namespace {

// A mean over less time says nothing.
constexpr int64_t kMeanMinMs = 500;

int64_t SinceOf(const heat::v1::HeatReport& report) {
  return static_cast<int64_t>(report.since_ms());
}
int64_t UntilOf(const heat::v1::HeatReport& report) {
  return static_cast<int64_t>(report.until_ms());
}

}  // namespace

TimeAxis::TimeAxis(const Window& asked, const std::vector<CheckedReport>& reports)
    : window_(asked) {
  const int64_t last_ms = window_.StartOf(window_.columns - 1);
  bool last_is_known = true;
  for (size_t i = 0; i < reports.size(); ++i) {
    const heat::v1::HeatReport& report = *reports[i].message;
    oldest_ms_ = i == 0 ? SinceOf(report) : std::min(oldest_ms_, SinceOf(report));
    last_is_known &= UntilOf(report) >= last_ms + kMeanMinMs;
  }
  if (!last_is_known && window_.columns > 1) --window_.columns;
  while (window_.columns > 1 && window_.StartOf(1) - kMeanMinMs < oldest_ms_) {
    window_.start_ms += window_.column_ms;
    --window_.columns;
  }
  shares_.resize(static_cast<size_t>(window_.columns));
  for (size_t i = 0; i < reports.size(); ++i) AddShares(i, *reports[i].message);
}

int64_t TimeAxis::KnownStartOf(int64_t column) const {
  return std::max(window_.StartOf(column), oldest_ms_);
}

bool TimeAxis::Knows(const CheckedReport& report, int64_t column) const {
  const int64_t start_ms = KnownStartOf(column);
  const int64_t end_ms = window_.StartOf(column + 1);
  return SinceOf(*report.message) <= std::min(start_ms + kClockToleranceMs, end_ms - 1) &&
         UntilOf(*report.message) > start_ms;
}

// All stores divide by the same time, even one that started within the column. Otherwise a range
// whose leader changed then would count twice.
void TimeAxis::AddShares(size_t index, const heat::v1::HeatReport& report) {
  for (const heat::v1::ReportedColumn& reported : report.columns()) {
    const auto start_ms = static_cast<int64_t>(reported.start_ms());
    const int64_t end_ms = start_ms + reported.duration_ms();
    for (int64_t column = std::max<int64_t>(0, (start_ms - window_.start_ms) / window_.column_ms);
         column < window_.columns && window_.StartOf(column) < end_ms; ++column) {
      const int64_t column_end_ms = window_.StartOf(column + 1);
      const int64_t overlap_ms =
          std::min(end_ms, column_end_ms) - std::max(start_ms, window_.StartOf(column));
      const int64_t mean_ms =
          std::max(kMeanMinMs, std::min(column_end_ms, UntilOf(report)) - KnownStartOf(column));
      shares_[static_cast<size_t>(column)].push_back(
          {index, &reported,
           1000.0 * static_cast<double>(overlap_ms) / reported.duration_ms() /
               static_cast<double>(mean_ms)});
    }
  }
}

}  // namespace rasputin::server::heat_map
