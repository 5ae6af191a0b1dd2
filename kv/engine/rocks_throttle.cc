// See rocks_throttle.h.

#include "kv/engine/rocks_throttle.h"

#include <rocksdb/env.h>

#include <algorithm>

#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

// Writes may run this far ahead of the rate, so that a caller who pauses can still use all of it.
constexpr uint64_t kLeadNs = 20'000'000;

absl::Status Behind() {
  return absl::ResourceExhaustedError("the engine's compactions are behind: try again later");
}

}  // namespace

absl::Status RocksThrottle::Admit(uint64_t bytes, rocksdb::DB* db) {
  const uint64_t events = events_;
  if (events == events_when_well_) return absl::OkStatus();
  if (const std::lock_guard<std::mutex> lock(mutex_); !failure_.ok()) return failure_;
  uint64_t stopped = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kIsWriteStopped, &stopped);
  if (stopped != 0) return Behind();
  uint64_t bytes_per_second = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kActualDelayedWriteRate, &bytes_per_second);
  if (bytes_per_second == 0) {
    events_when_well_ = events;
    return absl::OkStatus();
  }
  const uint64_t now_ns = db->GetEnv()->NowNanos();
  if (paid_at_ns_ > now_ns + kLeadNs) return Behind();
  paid_at_ns_ = std::max(paid_at_ns_, now_ns) + bytes * 1'000'000'000 / bytes_per_second;
  return absl::OkStatus();
}

void RocksThrottle::OnStallConditionsChanged(const rocksdb::WriteStallInfo& /*info*/) { ++events_; }

void RocksThrottle::OnBackgroundError(rocksdb::BackgroundErrorReason /*reason*/,
                                      rocksdb::Status* error) {
  // RocksDB may recover from lesser errors. If it does not, the next flush meets them.
  if (error->severity() < rocksdb::Status::Severity::kFatalError) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  failure_.Update(ToStatus(*error, "writing to the engine"));
  ++events_;
}

}  // namespace rasputin::kv
