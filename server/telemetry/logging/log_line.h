// One line of the node's log of messages, and its two formats; see docs/operate/monitoring.md.
//
// Whatever bytes a message holds, the result is one line of valid UTF-8 that names one event.
// Nothing here allocates or locks, so the handler of a crash may use it. It is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_LOGGING_LOG_LINE_H_
#define RASPUTIN_SERVER_TELEMETRY_LOGGING_LOG_LINE_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace rasputin::server {

enum class LogFormat : uint8_t { kText, kJson };

// The values are those of glog's severities.
enum class LogLevel : uint8_t { kInfo, kWarning, kError, kFatal };

struct LogLine {
  int64_t time_us = 0;  // It counts from 1970 in UTC.
  LogLevel level = LogLevel::kInfo;
  absl::string_view event;  // It consists of small letters, digits and hyphens.
  absl::string_view message;
  uint32_t store_number = 0;  // It tells the stores of a node apart, and is 0 if there is only one.
};

// Makes a line of a text that ends with " event=NAME". Any other text gets the event "unnamed".
LogLine LineOfText(int64_t time_us, LogLevel level, absl::string_view text);

// Returns N of the first "store N" or "store=N" in `message`, if `noun` is "store". The noun may
// begin with a capital. Returns 0 if there is none.
uint64_t NumberAfter(absl::string_view noun, absl::string_view message);

// The bytes of a line with its end. A message that does not fit is cut, and ends with "...".
class FormattedLine {
 public:
  static constexpr size_t kBytesMax = 8192;

  FormattedLine(const LogLine& line, LogFormat format);

  absl::string_view bytes() const { return {bytes_.data(), size_}; }

 private:
  void Add(absl::string_view text);
  void AddNumber(uint64_t number, size_t digits_min, unsigned base = 10);
  void AddTime(int64_t time_us);
  void AddMessage(absl::string_view message, LogFormat format);

  std::array<char, kBytesMax> bytes_;
  size_t size_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_LOGGING_LOG_LINE_H_
