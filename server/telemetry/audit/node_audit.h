// Keeps a node's access.log and its list of callers in plaintext.
//
// Callers only queue lines. A thread of its own writes them, and a failing disk stops no call.
// Start and Stop are for one thread, and the other methods are thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_AUDIT_NODE_AUDIT_H_
#define RASPUTIN_SERVER_TELEMETRY_AUDIT_NODE_AUDIT_H_

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/telemetry/audit/audit.h"
#include "server/telemetry/audit/line_queue.h"
#include "server/telemetry/audit/plaintext_callers.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class NodeAudit final : public Audit {
 public:
  ~NodeAudit() override { Stop(); }

  // Begins to write into `folder`, which this process must have locked. The file appears with its
  // first line. `registry` must not be rendered after this object is gone.
  void Start(const std::string& folder, MetricsRegistry* registry);
  // Writes what is left, including the counts of the current minute.
  void Stop();

  void OnChange(const AuditedCall& call, const absl::Cord& request, absl::StatusCode code,
                const absl::Cord& response) override;
  void OnRefusal(const AuditedCall& call, absl::StatusCode code) override;
  void OnPlaintext(absl::string_view address, bool peer_port) override;
  // See PlaintextCallers::Describe.
  void DescribePlaintext(admin::v1::StoreSecurity* security) const;

 private:
  void Run(const std::string& path);
  // Clears `lines` if they were written.
  void Write(const std::string& path, std::string* lines);

  mutable std::mutex mutex_;  // It guards the next three, and is never held during a write.
  LineQueue queue_;
  PlaintextCallers plaintext_;
  bool stopping_ = false;
  std::condition_variable stop_;
  std::atomic<bool> failing_{false};
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_AUDIT_NODE_AUDIT_H_
