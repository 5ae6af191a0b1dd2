// Remembers how many partitions the streams of each log have, so that an append need not ask.
//
// The number changes only when a collection is dropped and created again. An entry therefore lasts
// a few seconds. Thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_PARTITION_COUNTS_H_
#define RASPUTIN_CLIENT_C_SRC_PARTITION_COUNTS_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "absl/status/statusor.h"
#include "client/log.h"

namespace rasputin::client::c {

class PartitionCounts {
 public:
  // Asks through `log` if it must.
  absl::StatusOr<uint32_t> Get(const std::string& collection, Log* log) {
    const Clock::time_point now = Clock::now();
    std::unique_lock<std::mutex> lock(mutex_);
    if (now >= forget_at_) {
      counts_.clear();
      forget_at_ = now + kMemory;
    }
    if (const auto known = counts_.find(collection); known != counts_.end()) return known->second;
    lock.unlock();
    absl::StatusOr<uint32_t> count = log->PartitionCount(collection);
    lock.lock();
    if (count.ok()) counts_[collection] = *count;
    return count;
  }

  void Forget(const std::string& collection) {
    const std::lock_guard<std::mutex> lock(mutex_);
    counts_.erase(collection);
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kMemory{5};

  std::mutex mutex_;
  std::map<std::string, uint32_t> counts_;
  Clock::time_point forget_at_;
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_PARTITION_COUNTS_H_
