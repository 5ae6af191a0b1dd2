// Adds up the newest values of the processes that share one series, such as the workers of a
// server.
//
// OpenTelemetry calls such a gauge an UpDownCounter. No process says that it has gone, so a share
// leaves the sum once it has missed two reports, or one if a successor has begun. The class is
// deterministic, and thread-compatible.

#ifndef RASPUTIN_KV_TIMESERIES_GAUGE_SHARES_H_
#define RASPUTIN_KV_TIMESERIES_GAUGE_SHARES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

// The shares of a series are the state of this stream's last point. No cell has a copy, because the
// next reports bring them back after a restore.
inline constexpr uint64_t kSharesStream = ~uint64_t{0};

class GaugeShares {
 public:
  // Beyond this number, the share that has been silent for longest is forgotten.
  static constexpr size_t kSharesMax = 1024;

  struct Report {
    uint64_t process = 0;
    uint64_t start_ms = 0;  // 0 means unknown.
    uint64_t time_ms = 0;
    std::optional<double> value;  // Without one, the process has ended.
  };
  struct Sum {
    uint64_t time_ms = 0;
    std::optional<double> value;  // It is recordable. Without one, all processes have ended.
    bool is_guessed = false;      // Other processes have reported since, and their past is unknown.
  };

  // Takes a result of Encode, or no bytes.
  explicit GaugeShares(absl::string_view encoded);

  // Returns what the series gets for the report. That is nothing if it repeats the last one.
  std::optional<Sum> Take(const Report& report);
  // Precedes Take. An outage would otherwise pass for the sender's interval, and it would count
  // long after its end. The gap after a first report may be its interval, however long it is.
  void ForgetAfterOutage(const Report& report);
  uint64_t NewestMs() const;
  std::string Encode() const;

 private:
  struct Share {
    uint64_t IntervalMs() const;
    bool CountsAt(uint64_t at_ms) const;
    bool IsLongSilentAt(uint64_t at_ms) const;

    uint64_t process = 0;
    uint64_t first_ms = 0;
    uint64_t time_ms = 0;
    uint64_t gap_ms = 0;  // The usual time between its reports, or 0 after the first.
    uint64_t bits = 0;    // Those of its value, or of a stale marker.
  };

  Share& Begin(const Report& report);
  void ForgetSilent();

  std::vector<Share> shares_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_GAUGE_SHARES_H_
