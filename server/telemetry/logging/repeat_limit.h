// Keeps a condition that comes and goes from filling the log.
//
// Only the events that repeat_limit.cc lists are limited. Those of one topic share some lines a
// minute. Further lines wait. When the minute ends, the newest of each event is released with the
// number of those that it stands for, so the log always ends with the true state.
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_LOGGING_REPEAT_LIMIT_H_
#define RASPUTIN_SERVER_TELEMETRY_LOGGING_REPEAT_LIMIT_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "server/telemetry/logging/log_line.h"

namespace rasputin::server {

class RepeatLimit {
 public:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr std::chrono::seconds kPeriod{60};

  // `write` gets every line that is to appear.
  explicit RepeatLimit(std::function<void(const LogLine&)> write) : write_(std::move(write)) {}

  // Writes the line, or keeps it waiting.
  void Add(Time now, const LogLine& line);
  // Writes the lines whose minute has ended.
  void Tick(Time now);
  // Writes all lines that wait.
  void Flush();

 private:
  struct Waiting {
    int64_t time_us = 0;
    LogLevel level = LogLevel::kInfo;  // It is the highest among the lines that this stands for.
    std::string event;
    std::string message;
    int64_t count = 0;
  };
  struct Period {
    Time ends;
    int64_t lines_max = 0;
    int64_t lines_left = 0;
    std::vector<Waiting> waiting;  // The newest is the last.
  };

  // Returns how many lines the written ones stand for.
  int64_t Release(Period* period);

  const std::function<void(const LogLine&)> write_;
  std::map<std::pair<absl::string_view, uint64_t>, Period> periods_;  // By topic and store.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_LOGGING_REPEAT_LIMIT_H_
