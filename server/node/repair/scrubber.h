// Reads all tables and blob files again and again, to find damage in data that no client reads.
//
// It reads one file at a time on the scheduler, and pauses to keep to a given rate. The class is
// thread-safe.

#ifndef RASPUTIN_SERVER_NODE_REPAIR_SCRUBBER_H_
#define RASPUTIN_SERVER_NODE_REPAIR_SCRUBBER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/os/background/work_scheduler.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class Scrubber {
 public:
  struct Ports {
    // Verifies the table after `*last`, stores its name there and returns its size in bytes. It
    // leaves `*last` empty at the end of a pass. See kv::VerifyNextTable.
    std::function<absl::StatusOr<uint64_t>(std::string* last)> verify_next_table;
    // Does the same for blob files, whose damage the store repairs [C-6]. See kv::BlobValues.
    std::function<absl::StatusOr<uint64_t>(std::string* last)> verify_next_values;
    // Ends the process because a table is damaged.
    std::function<void(const absl::Status&)> fatal;
  };

  // A rate of 0 turns scrubbing off. The scheduler must outlive this object.
  Scrubber(uint64_t bytes_per_second, WorkScheduler* scheduler, Ports ports);

  void AddMetrics(MetricsRegistry* registry) const;
  // Starts the first pass. Call it once, when the engine is open.
  void Start();
  // Waits for a read that is under way. No port is called afterwards, so the engine may be closed.
  void Stop();

 private:
  void Step();

  const uint64_t bytes_per_second_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  std::atomic<uint64_t> scrubbed_bytes_{0};

  std::mutex mutex_;        // It guards the fields below and is held while a port is called.
  bool at_values_ = false;  // The pass has read all tables.
  std::string last_;
  bool stopped_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_SCRUBBER_H_
