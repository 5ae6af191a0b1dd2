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

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_
