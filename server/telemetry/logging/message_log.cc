// Connects glog, standard error and the handler of crashes to one output; see the header.

#include "server/telemetry/logging/message_log.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr int kTickMilliseconds = 1000;
// glog cuts a text at 30,000 bytes. The end of such a text is not the name that its caller wrote.
constexpr size_t kUncutBytesMax = 29'000;

std::atomic<MessageLog*> g_log_of_crashes{nullptr};

void SilenceGlog() {
  FLAGS_logtostderr = FLAGS_logtostdout = FLAGS_alsologtostderr = false;
  FLAGS_stderrthreshold = google::NUM_SEVERITIES;
  FLAGS_log_prefix = false;
  for (int severity = 0; severity < google::NUM_SEVERITIES; ++severity) {
    google::SetLogDestination(static_cast<google::LogSeverity>(severity), "");
  }
}

}  // namespace

int64_t LogTimeNow() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(since_1970).count();
}

MessageLog::MessageLog(LogFormat format, bool verbose, uint32_t store_number)
    : format_(format),
      store_number_(store_number),
      output_(STDERR_FILENO),
      stop_(eventfd(0, EFD_CLOEXEC)),
      limit_([this](const LogLine& line) { Write(line); }) {
  if (verbose) FLAGS_v = std::max(FLAGS_v, 1);
  if (format == LogFormat::kJson) CaptureStandardError();
  SilenceGlog();
  google::AddLogSink(this);
  thread_ = std::thread([this] { Run(); });
}

MessageLog::~MessageLog() {
  g_log_of_crashes = nullptr;
  google::RemoveLogSink(this);
  FLAGS_logtostderr = FLAGS_log_prefix = true;
  eventfd_write(stop_, 1);
  thread_.join();
  close(stop_);
  Flush();
  if (captured_ < 0) return;
  dup2(output_, STDERR_FILENO);
  close(output_);
  close(captured_);
}

// The C and C++ libraries and the allocator write to standard error, and cannot be told otherwise.
void MessageLog::CaptureStandardError() {
  const int copy = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  if (copy < 0) return;
  output_ = copy;
  std::array<int, 2> ends{};
  // A library that writes more than the pipe holds loses text, but never waits.
  if (pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) return;
  captured_ = ends[0];
  dup2(ends[1], STDERR_FILENO);
  close(ends[1]);
}

bool MessageLog::OpenFile(const std::string& path, bool again) {
  const bool is_new = access(path.c_str(), F_OK) != 0;
  const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0) return false;
  // A group that may read the log, as a log shipper's does, still may after a rotation.
  struct stat old = {};
  if (again && is_new && fstat(output_, &old) == 0) fchmod(file, 0600 | (old.st_mode & S_IRGRP));
  dup2(file, output_);
  close(file);
  return true;
}

void MessageLog::LogCrashes() {
  struct sigaction before = {};
  sigaction(SIGSEGV, nullptr, &before);
  if (before.sa_handler != SIG_DFL) return;
  g_log_of_crashes = this;
  google::InstallFailureWriter(&OnCrashText);
  google::InstallFailureSignalHandler();
  signal(SIGTERM, SIG_DFL);
}

void MessageLog::Flush() {
  const std::lock_guard<std::mutex> lock(mutex_);
  WriteCaptured();
  limit_.Flush();
}

void MessageLog::send(google::LogSeverity severity, const char* /*path*/, const char* file,
                      int line, const google::LogMessageTime& /*time*/, const char* message,
                      size_t size) {
  const absl::string_view text(message, size);
  if (severity == google::GLOG_FATAL) {
    Flush();
    Write({LogTimeNow(), LogLevel::kFatal, "check-failed",
           absl::StrCat("The node ends because of a fault at ", file, ":", line, ": ",
                        absl::StripTrailingAsciiWhitespace(text),
                        ". Start it again, and report this line and the next ones.")});
    // glog would go on with a line of its own. The handler of SIGABRT logs the stack.
    abort();
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto level = static_cast<LogLevel>(severity);
  const LogLine named = size > kUncutBytesMax ? LogLine{LogTimeNow(), level, "unnamed", text}
                                              : LineOfText(LogTimeNow(), level, text);
  if (FLAGS_v > 0) return Write(named);
  limit_.Add(std::chrono::steady_clock::now(), named);
}

void MessageLog::OnCrashText(const char* text, size_t size) {
  MessageLog* log = g_log_of_crashes;
  if (log == nullptr) return;
  log->WriteCaptured();  // A library often says why before it aborts.
  log->WriteEachLine(LogLevel::kFatal, "crashed", {text, size});
}

void MessageLog::Run() {
  pthread_setname_np(pthread_self(), "messages");
  std::array<pollfd, 2> inputs = {{{stop_, POLLIN, 0}, {captured_, POLLIN, 0}}};
  while (inputs[0].revents == 0) {
    poll(inputs.data(), inputs.size(), kTickMilliseconds);
    if ((inputs[1].revents & POLLHUP) != 0) inputs[1].fd = -1;
    const std::lock_guard<std::mutex> lock(mutex_);
    WriteCaptured();
    limit_.Tick(std::chrono::steady_clock::now());
  }
}

void MessageLog::Write(LogLine line) {
  line.store_number = store_number_;
  // What a full disk has cut off must not spoil the next line too.
  if (torn_ && write(output_, "\n", 1) != 1) return;
  const FormattedLine formatted(line, format_);
  absl::string_view rest = formatted.bytes();
  while (!rest.empty()) {
    const ssize_t written = write(output_, rest.data(), rest.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) break;
    rest.remove_prefix(static_cast<size_t>(written));
  }
  torn_ = !rest.empty() && rest.size() < formatted.bytes().size();
}

void MessageLog::WriteEachLine(LogLevel level, absl::string_view event, absl::string_view text) {
  while (!text.empty()) {
    const absl::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (!line.empty()) Write({LogTimeNow(), level, event, absl::StripAsciiWhitespace(line)});
  }
}

void MessageLog::WriteCaptured() {
  if (captured_ < 0) return;
  std::array<char, 4096> text;
  for (ssize_t size = 0; (size = read(captured_, text.data(), text.size())) > 0;) {
    WriteEachLine(LogLevel::kWarning, "library-output", {text.data(), static_cast<size_t>(size)});
  }
}

}  // namespace rasputin::server
