// See node_audit.h.

#include "server/telemetry/audit/node_audit.h"

#include <glog/logging.h>
#include <pthread.h>

#include <chrono>
#include <cstdint>

#include "server/os/clock/clock.h"
#include "server/telemetry/audit/access_line.h"
#include "server/telemetry/audit/rotating_file.h"

namespace rasputin::server {

namespace {

constexpr uint64_t kFileBytesMax = 16 << 20;
constexpr std::chrono::milliseconds kWritePeriod{250};

}  // namespace

void NodeAudit::Start(const std::string& folder, MetricsRegistry* registry) {
  registry->AddGauge("rasputin_access_log_failing", "1 while access.log cannot be written.",
                     [this] { return failing_ ? 1.0 : 0.0; });
  registry->AddCounterSource("rasputin_access_log_lost_lines_total",
                             "Lines of access.log that were dropped because too many waited.",
                             [this] {
                               const std::lock_guard<std::mutex> lock(mutex_);
                               return static_cast<double>(queue_.lost_lines());
                             });
  thread_ = std::thread([this, path = folder + "/access.log"] { Run(path); });
}

void NodeAudit::Stop() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  stop_.notify_one();
  thread_.join();
}

void NodeAudit::OnChange(const AuditedCall& call, const absl::Cord& request, absl::StatusCode code,
                         const absl::Cord& response) {
  AccessLine line = LineOf(call, code);
  AddTarget(call.path, request, response, &line);
  const std::lock_guard<std::mutex> lock(mutex_);
  queue_.AddCall(ReadClocks().wall_us, line);
}

void NodeAudit::OnRefusal(const AuditedCall& call, absl::StatusCode code) {
  const AccessLine line = LineOf(call, code);
  const std::lock_guard<std::mutex> lock(mutex_);
  queue_.Count(ReadClocks().wall_us, line);
}

void NodeAudit::OnPlaintext(absl::string_view address, bool peer_port) {
  const std::lock_guard<std::mutex> lock(mutex_);
  plaintext_.Note(Now(), address, peer_port);
}

void NodeAudit::DescribePlaintext(admin::v1::StoreSecurity* security) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  plaintext_.Describe(Now(), security);
}

void NodeAudit::Run(const std::string& path) {
  pthread_setname_np(pthread_self(), "access-log");
  std::string lines;
  for (bool last = false; !last;) {
    {
      std::unique_lock<std::mutex> lock(mutex_);
      last = stop_.wait_for(lock, kWritePeriod, [this] { return stopping_; });
      if (last) queue_.FlushCounts();
      // While the disk fails, new lines stay in the queue, which bounds them.
      if (last || lines.empty()) lines += queue_.Take(ReadClocks().wall_us);
    }
    if (!lines.empty()) Write(path, &lines);
  }
}

void NodeAudit::Write(const std::string& path, std::string* lines) {
  const absl::Status status = AppendRotating(path, kFileBytesMax, *lines);
  const bool failed_before = failing_.exchange(!status.ok());
  if (status.ok()) {
    lines->clear();
    LOG_IF(INFO, failed_before)
        << "The file access.log is written again. event=access-log-recovered";
  } else if (!failed_before) {
    LOG(WARNING) << "This node cannot write " << status.message()
                 << ". Its lines wait in memory until you make room or repair the file. "
                    "event=access-log-failing";
  }
}

}  // namespace rasputin::server
