// Provides the parts of a request id that come from the system: randomness and the time.
//
// The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_
#define RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_

#include <chrono>
#include <cstdint>

namespace rasputin::client {

// Returns a random number other than 0. It comes from the kernel, so clones of a process differ.
uint64_t RandomId();

// Returns the milliseconds since 1970.
inline uint64_t NowMs() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                   std::chrono::system_clock::now().time_since_epoch())
                                   .count());
}

// [L-3] Tells whether two writes lie so far apart that the process may have become a clone of a
// memory snapshot between them. The times are those of NowMs.
inline bool IsWritePause(uint64_t last_ms, uint64_t now_ms) {
  constexpr uint64_t kPauseMsMax = 5000;
  return (now_ms > last_ms ? now_ms - last_ms : last_ms - now_ms) > kPauseMsMax;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_
