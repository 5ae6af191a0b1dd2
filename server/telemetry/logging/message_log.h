// Writes all that the process logs, in the formats of log_line.h, to standard error or a file.
//
// While it exists it takes over glog, so callers just write LOG(INFO) << "A sentence. event=name".
// The caller's thread writes the line, with one system call. A failed CHECK ends the process here.
// With JSON, whatever libraries write to standard error becomes lines too.
// A process has at most one at a time. The class is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_LOGGING_MESSAGE_LOG_H_
#define RASPUTIN_SERVER_TELEMETRY_LOGGING_MESSAGE_LOG_H_

#include <glog/logging.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>

#include "absl/strings/string_view.h"
#include "server/telemetry/logging/log_line.h"
#include "server/telemetry/logging/repeat_limit.h"

namespace rasputin::server {

// Returns the time for a LogLine.
int64_t LogTimeNow();

class MessageLog final : public google::LogSink {
 public:
  // With `verbose`, VLOG(1) is on and no line is left out. glog must be initialised.
  // Each line gets `store_number`; see LogLine.
  MessageLog(LogFormat format, bool verbose, uint32_t store_number = 0);
  ~MessageLog() override;

  // Appends all further lines to the file, whoever else writes or cuts it. `again` says that it
  // replaces a rotated one. Returns false and sets errno if it cannot be opened; nothing changes.
  bool OpenFile(const std::string& path, bool again);
  // Makes a crash log its signal and its stack, unless a sanitizer has a handler for that.
  void LogCrashes();
  // Writes the lines that still wait. Call it before the last line and before an exit.
  void Flush();

  using google::LogSink::send;
  void send(google::LogSeverity severity, const char* path, const char* file, int line,
            const google::LogMessageTime& time, const char* message, size_t size) override;

 private:
  static void OnCrashText(const char* text, size_t size);

  void CaptureStandardError();
  void Run();
  // These three neither lock nor allocate.
  void Write(LogLine line);
  void WriteEachLine(LogLevel level, absl::string_view event, absl::string_view text);
  void WriteCaptured();

  const LogFormat format_;
  const uint32_t store_number_;
  int output_;                     // It is standard error, or a copy if that is captured.
  int captured_ = -1;              // This end of a pipe yields what goes to standard error.
  const int stop_;                 // This eventfd ends the thread.
  std::atomic<bool> torn_{false};  // The last line was written only in part.
  std::mutex mutex_;               // It guards `limit_`, and keeps lines apart.
  RepeatLimit limit_;
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_LOGGING_MESSAGE_LOG_H_
