// The counters that the parts of the front end raise, and that metrics and tests read.
//
// These are plain values. They are not thread-safe.

#ifndef RASPUTIN_SERVER_ADMISSION_FRONT_COUNTERS_H_
#define RASPUTIN_SERVER_ADMISSION_FRONT_COUNTERS_H_

#include <array>
#include <cstdint>

#include "server/admission/fair_queue.h"

namespace rasputin::server {

struct FrontCounters {
  uint64_t calls_started = 0;
  uint64_t calls_done = 0;
  uint64_t served_locally = 0;  // Requests submitted to the local store.
  uint64_t forwarded = 0;       // Requests sent to another store.
  uint64_t relayed = 0;         // Requests of other front ends sent on.
  uint64_t retries = 0;
  uint64_t stale_routes = 0;  // Answers that corrected a descriptor.
  uint64_t directory_reads = 0;
  uint64_t empty_pages = 0;  // Of scans, which ended among deletions before they had a row.
  uint64_t moves_done = 0;   // By the placement controller.
  uint64_t moves_failed = 0;
  std::array<uint64_t, kFairLimits> refused{};  // By FairLimit, at this store.
  uint64_t expired = 0;  // Their deadline passed while they waited at this store.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_ADMISSION_FRONT_COUNTERS_H_
