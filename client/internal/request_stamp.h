// Provides the parts of a request id that come from the system: randomness and the time.
//
// The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_
#define RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_

#include <chrono>
#include <cstdint>
#include <random>

namespace rasputin::client {

// Returns a random number other than 0.
inline uint64_t RandomId() {
  std::random_device device;
  const uint64_t id = (uint64_t{device()} << 32) | device();
  return id == 0 ? 1 : id;
}

// Returns the milliseconds since 1970.
inline uint64_t NowMs() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                   std::chrono::system_clock::now().time_since_epoch())
                                   .count());
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_REQUEST_STAMP_H_
