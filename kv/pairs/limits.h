// The size limits of a request. They are checked when a request arrives, but never when it is
// applied: nodes may be configured differently, and all must apply a committed command alike.

#ifndef RASPUTIN_KV_PAIRS_LIMITS_H_
#define RASPUTIN_KV_PAIRS_LIMITS_H_

#include <cstdint>

namespace rasputin::kv {

// The defaults are stated to users in rasputin/kv/v1/kv.proto.
struct Limits {
  uint64_t key_bytes_max = 8 << 10;       // Applies to the user key before any escaping.
  uint64_t value_bytes_max = 4 << 20;     // Applies to expected values too.
  uint64_t request_bytes_max = 16 << 20;  // Applies to the whole encoded request.
  uint32_t batch_operations_max = 1024;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_LIMITS_H_
