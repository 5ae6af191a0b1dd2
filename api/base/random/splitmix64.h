// SplitMix64 (Steele, Lea and Flood 2014), for seeded numbers and for mixing the bits of hashes.
//
// The results are the same on every platform. They must never change, because nodes of different
// versions must agree on them. They are predictable, so they are unfit for secrets.

#ifndef RASPUTIN_API_BASE_RANDOM_SPLITMIX64_H_
#define RASPUTIN_API_BASE_RANDOM_SPLITMIX64_H_

#include <cstdint>

namespace rasputin::api {

// Each step adds this to the generator's state. It is 2^64 divided by the golden ratio.
inline constexpr uint64_t kSplitMix64Step = 0x9e3779b97f4a7c15;

// This is the generator's finaliser. Different numbers stay different, and 0 stays 0.
constexpr uint64_t MixBits(uint64_t x) {
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

// Advances the generator and returns its next number. Any value is a valid state.
constexpr uint64_t NextSplitMix64(uint64_t* state) { return MixBits(*state += kSplitMix64Step); }

// Returns the first number of the generator whose state is `seed`.
constexpr uint64_t SplitMix64(uint64_t seed) { return NextSplitMix64(&seed); }

}  // namespace rasputin::api

#endif  // RASPUTIN_API_BASE_RANDOM_SPLITMIX64_H_
