// Knows the producers of one client, so that closing it can let them finish [L-16].
//
// Thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_OPEN_PRODUCERS_H_
#define RASPUTIN_CLIENT_C_SRC_OPEN_PRODUCERS_H_

#include <chrono>
#include <mutex>
#include <set>

#include "client/log_producer.h"

namespace rasputin::client::c {

class OpenProducers {
 public:
  void Add(LogProducer* producer) {
    const std::lock_guard<std::mutex> lock(mutex_);
    all_.insert(producer);
  }

  void Remove(LogProducer* producer) {
    const std::lock_guard<std::mutex> lock(mutex_);
    all_.erase(producer);
  }

  // Waits for their records, but for at most five seconds in all.
  void Await() {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(5);
    const std::lock_guard<std::mutex> lock(mutex_);
    for (LogProducer* producer : all_) producer->Await(until);
  }

 private:
  std::mutex mutex_;
  std::set<LogProducer*> all_;
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_OPEN_PRODUCERS_H_
