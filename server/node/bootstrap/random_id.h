// Draws ids, tokens and seeds from the system's source of randomness.
//
// The results are never 0, which stands for "not set". The functions are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_RANDOM_ID_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_RANDOM_ID_H_

#include <algorithm>
#include <cstdint>
#include <random>

namespace rasputin::server {

inline uint64_t RandomId() {
  std::random_device device;
  return std::max<uint64_t>((uint64_t{device()} << 32) | device(), 1);
}

// A cluster id has 63 bits, so that it prints the same as a signed and as an unsigned number.
inline uint64_t RandomClusterId() { return std::max<uint64_t>(RandomId() >> 1, 1); }

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_RANDOM_ID_H_
