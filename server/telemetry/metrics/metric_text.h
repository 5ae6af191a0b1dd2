// Writes series whose values are at hand in the text format 0.0.4 of Prometheus.
//
// The series of one name may be added at any time, and end up together. `labels` is empty or like
// `To="2"`. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_METRIC_TEXT_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_METRIC_TEXT_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/strings/string_view.h"
#include "server/telemetry/metrics/bucket_histogram.h"

namespace rasputin::server {

class MetricText {
 public:
  void Gauge(const char* name, const char* help, uint64_t value, absl::string_view labels = "") {
    AddNumber("gauge", name, help, value, labels);
  }
  void Counter(const char* name, const char* help, uint64_t value, absl::string_view labels = "") {
    AddNumber("counter", name, help, value, labels);
  }
  void Histogram(const char* name, const char* help, const BucketHistogram& histogram,
                 absl::string_view labels = "") {
    histogram.Render(name, labels, FamilyOf("histogram", name, help));
  }
  // Returns all series, in the order of their names.
  std::string Join() const;

 private:
  std::string* FamilyOf(const char* type, const char* name, const char* help);
  void AddNumber(const char* type, const char* name, const char* help, uint64_t value,
                 absl::string_view labels);

  std::map<std::string, std::string> families_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_METRIC_TEXT_H_
