// Remembers since when this node has taken the cumulative points of each OTLP resource.
//
// An SDK gives a stream that appears after days, such as that of a first error, the start of its
// process. Its first total is new. That of a process whose resource a Collector has just changed
// is not, and only the age of the resource tells the two apart [C-21]. Forgetting a resource never
// counts a value twice. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_RESOURCES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_RESOURCES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>

namespace rasputin::server {

class KnownResources {
 public:
  // It remembers at least so many of the resources that were noted last, and at most twice as many.
  static constexpr size_t kResourcesMin = 100'000;
  // A Collector may divide one export among several requests, whose points differ a little in time.
  static constexpr uint64_t kExportSpreadMs = 30'000;

  // Points of the resource up to this time are stored.
  void Note(uint64_t resource, uint64_t time_ms) {
    time_ms = std::min(time_ms, FirstMs(resource));
    if (recent_.size() >= kResourcesMin) earlier_ = std::exchange(recent_, {});
    recent_[resource] = time_ms;
  }

  // Returns whether an export before the one of this time is stored.
  bool HasReportedBefore(uint64_t resource, uint64_t time_ms) const {
    return time_ms >= kExportSpreadMs && FirstMs(resource) <= time_ms - kExportSpreadMs;
  }

 private:
  uint64_t FirstMs(uint64_t resource) const {
    for (const auto* times : {&recent_, &earlier_}) {
      if (const auto found = times->find(resource); found != times->end()) return found->second;
    }
    return ~uint64_t{0};
  }

  std::unordered_map<uint64_t, uint64_t> recent_;
  std::unordered_map<uint64_t, uint64_t> earlier_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_RESOURCES_H_
