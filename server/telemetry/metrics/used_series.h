// Leaves the series of unused methods and features out of a page of metrics.
//
// The series of one method or feature form a group. A group appears as a whole when one of its
// values is not 0, and then stays. So its counters of errors are usually scraped at 0 first, which
// Prometheus needs in order to see their first increase. A series that belongs to no group is
// always shown. The class is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_USED_SERIES_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_USED_SERIES_H_

#include <mutex>
#include <set>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::server {

class UsedSeries {
 public:
  // `page` is Prometheus text in which each family begins with its line "# HELP". A family without
  // a shown series loses its comments too.
  std::string Filter(absl::string_view page);

 private:
  std::mutex mutex_;
  std::set<std::string> used_groups_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_USED_SERIES_H_
