// Counts values in memory, and sends one cell for each series and interval [C-13].
//
// Adding a value never waits for the cluster. One thread sends the finished intervals. While the
// cluster cannot be reached, they wait in bounded memory, and none counts twice. If the recorder is
// still open at the end of the program, it gets five seconds [L-28]. In the child of a fork, it
// only warns. Thread-safe.

#ifndef RASPUTIN_CLIENT_TIMESERIES_RECORDER_H_
#define RASPUTIN_CLIENT_TIMESERIES_RECORDER_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/timeseries.h"

namespace rasputin::client {

struct RecorderOptions {
  std::string collection;
  // This should be the interval of the collection's first level.
  std::chrono::milliseconds interval = std::chrono::seconds(10);
  // Further cells are lost while those that wait have this size as messages.
  uint64_t backlog_bytes_max = 64 << 20;
  // A series stays in memory for as long as the recorder does.
  uint64_t series_max = 100'000;
};

class TimeseriesRecorder {
 public:
  class Series {
   public:
    // Counts a value at the present time. NaN and values beyond 2^64 are lost instead.
    virtual void Add(double value) = 0;

   protected:
    ~Series() = default;
  };

  // The recorder shares the connections of `client`, and may outlive it.
  TimeseriesRecorder(Timeseries* client, const RecorderOptions& options);
  // Flushes once, and logs an error of that.
  ~TimeseriesRecorder();
  TimeseriesRecorder(const TimeseriesRecorder&) = delete;
  TimeseriesRecorder& operator=(const TimeseriesRecorder&) = delete;

  // Keep the result, which lives as long as the recorder. The error is INVALID_ARGUMENT.
  absl::StatusOr<Series*> GetSeries(const std::string& metric,
                                    const std::map<std::string, std::string>& labels = {});
  // Sends all values so far. An error says why some still wait, or else why some were lost since
  // the last such report.
  absl::Status Flush();
  // Returns how many values were refused, dropped, or given up with an unknown outcome.
  uint64_t lost() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_TIMESERIES_RECORDER_H_
