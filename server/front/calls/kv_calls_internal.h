// The state of scans and batches, which kv_calls.cc and kv_batch.cc share.
//
// No other file includes this header. The records belong to a KvCalls and are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_KV_CALLS_INTERNAL_H_
#define RASPUTIN_SERVER_FRONT_CALLS_KV_CALLS_INTERNAL_H_

#include <optional>
#include <string>
#include <vector>

#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/calls/kv_calls.h"

namespace rasputin::server {

// A scan between two pages; the bounds of `request` hold the keys that are left.
struct KvCalls::Scan {
  kv::v1::ScanRequest request;
  uint64_t collection = 0;
  bool read_index = false;
  Instant deadline;           // Instant::max() means no deadline.
  uint64_t rows_left = 0;     // 0 means no limit.
  bool held = false;          // The scan waits for Resume.
  std::string covered_start;  // The first key that the next response covers.
  Instant reports_at;         // From then on, a page without rows is sent as well.
  HoldId hold = 0;            // Keeps `request.at` readable.
  bool without_waiters = false;
  // If a reverse scan has asked a range that ends too early, this is the end of that range.
  std::string route;
};

// A batch whose operations lie in several ranges.
struct KvCalls::Batch {
  absl::Cord request;
  kv::RequestFields fields;
  uint64_t collection = 0;
  Instant deadline;
  bool maybe_executed = false;
  std::vector<std::string> keys;                   // The user key of each operation.
  std::vector<std::optional<absl::Cord>> results;  // The encoded BatchResult of each operation.
  std::vector<uint32_t> undivided;                 // The positions of unsent operations, ascending.
  uint32_t missing = 0;                            // Counts the operations without a result.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_KV_CALLS_INTERNAL_H_
