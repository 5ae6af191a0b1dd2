// Remembers for a while which metrics this node has refused, so that `rasputin doctor` shows them.
//
// Senders rarely tell anybody of a refusal. The tally has a bounded size, whatever they send, and
// its texts are UTF-8. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_REFUSAL_TALLY_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_REFUSAL_TALLY_H_

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

// Cuts the text, and replaces the bytes that are not UTF-8.
std::string TalliedText(absl::string_view bytes, size_t bytes_max);

// Returns a short text such as "shop (web-1)" from the labels of OpenTelemetry or Prometheus, or
// none if they do not say who sends.
std::string NameSender(const api::LabelViews& labels);

class RefusalTally {
 public:
  // This is ten times the interval at which OpenTelemetry exports by default.
  static constexpr Duration kShownFor = std::chrono::minutes(10);
  // An entry has one collection, sender and reason. The one that was used least recently gives way.
  static constexpr size_t kEntriesMax = 64;
  static constexpr int kMetricsMax = 8;

  // `address` is that of the connection, or empty. 0 points mean a whole request.
  void Add(Instant now, absl::string_view collection, absl::string_view address,
           const RefusedPoints& refused, bool blames_collection = false);
  // Lists the point as refused once its stream has begun anew three times in a row, each time
  // within `kShownFor`. Of many streams it follows only some.
  void AddStartless(Instant now, absl::string_view collection, absl::string_view address,
                    const StartlessPoint& point);
  // Leaves out the refusals that blamed a collection which now takes data.
  std::vector<inspection::v1::RefusedMetrics> List(
      Instant now, absl::FunctionRef<bool(absl::string_view collection)> takes_data) const;

 private:
  struct Entry {
    inspection::v1::RefusedMetrics shown;
    Instant last;
    bool blames_collection = false;
  };

  struct Starts {
    uint64_t identity = 0;
    uint64_t time_ms = 0;
    Instant last;
    uint64_t count = 0;
  };

  std::array<Starts, 1024> starts_;
  // A key has the collection, the address, the sender, and the reason without its digits.
  std::map<std::tuple<std::string, std::string, std::string, std::string>, Entry> entries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_REFUSAL_TALLY_H_
