// See protobuf_log.h.

#include "api/messages/protobuf_log.h"

#include <atomic>
#include <string>

#include "google/protobuf/stubs/common.h"

#if GOOGLE_PROTOBUF_VERSION < 4022000
#include "google/protobuf/stubs/logging.h"
#else
#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink.h"
#include "absl/log/log_sink_registry.h"
#endif

namespace rasputin::api {
namespace {

std::atomic<void (*)(const ProtobufLine&)> g_take_line{nullptr};

#if GOOGLE_PROTOBUF_VERSION < 4022000

void ListenToProtobuf() {
  google::protobuf::SetLogHandler(
      [](google::protobuf::LogLevel level, const char* file, int line, const std::string& text) {
        g_take_line.load()({level == google::protobuf::LOGLEVEL_FATAL, file, line, text});
      });
}

#else

class ProtobufSink final : public absl::LogSink {
 public:
  void Send(const absl::LogEntry& entry) override {
    if (!entry.stacktrace().empty()) return;  // A fatal line comes a second time, with the stack.
    g_take_line.load()({entry.log_severity() == absl::LogSeverity::kFatal, entry.source_filename(),
                        entry.source_line(), entry.text_message()});
  }
};

void ListenToProtobuf() {
  absl::InitializeLog();  // Until then, Abseil ignores the threshold.
  absl::SetStderrThreshold(absl::LogSeverityAtLeast::kInfinity);
  absl::AddLogSink(new ProtobufSink);
}

#endif

}  // namespace

void RedirectProtobufLog(void (*take)(const ProtobufLine&)) {
  if (g_take_line.exchange(take) == nullptr) ListenToProtobuf();
}

}  // namespace rasputin::api
