// Writes the keys and values of the benchmark into memory that the caller provides.
//
// A key is "bench-" and its index in ten digits, so keys sort like their indexes. A value depends
// only on the index, and a shorter value is a prefix of a longer one. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_ROWS_H_
#define RASPUTIN_CLIENT_CLI_BENCH_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace rasputin::client {

inline constexpr size_t kBenchKeyBytes = 16;
inline constexpr size_t kBenchKeyDigits = 10;
inline constexpr uint64_t kBenchKeysMax = 10'000'000'000;

// Fills kBenchKeyBytes. The index must be below kBenchKeysMax.
inline void WriteBenchKey(uint64_t index, char* out) {
  std::memcpy(out, "bench-0000000000", kBenchKeyBytes);
  for (size_t i = 1; i <= kBenchKeyDigits && index != 0; ++i, index /= 10) {
    out[kBenchKeyBytes - i] = static_cast<char>('0' + index % 10);
  }
}

inline void WriteBenchValue(uint64_t index, size_t bytes, char* out) {
  uint64_t state = index * 2 + 1;
  for (size_t at = 0; at < bytes; at += sizeof(state)) {
    // This is xorshift64 (Marsaglia 2003). It is cheap, and a compressor finds nothing in it.
    state ^= state << 13;
    state ^= state >> 7;
    state ^= state << 17;
    if (bytes - at >= sizeof(state)) {
      std::memcpy(out + at, &state, sizeof(state));
    } else {
      std::memcpy(out + at, &state, bytes - at);
    }
  }
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_ROWS_H_
