// Packs a count into a few bits, as a floating-point number without a sign.
//
// Counts below 2^(mantissa_bits + 1) are exact. Larger ones are rounded to the nearest value, and
// those beyond the largest value become that. A positive count never becomes zero.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_SMALL_COUNT_H_
#define RASPUTIN_SERVER_FRONT_HEAT_SMALL_COUNT_H_

#include <algorithm>
#include <cmath>
#include <cstdint>

namespace rasputin::server::heat_map {

template <int kExponentBits, int kMantissaBits>
struct SmallCount {
  static constexpr int kBits = kExponentBits + kMantissaBits;
  static constexpr uint32_t kCodeMax = (1u << kBits) - 1;

  static uint32_t Encode(double count) {
    if (!(count > 0)) return 0;
    const uint64_t whole = std::max<uint64_t>(1, std::llround(std::min(count, 1e18)));
    const int shift = std::max(0, 63 - __builtin_clzll(whole) - kMantissaBits);
    const uint64_t rounded = (whole + (uint64_t{1} << shift >> 1)) >> shift;
    return static_cast<uint32_t>(
        std::min<uint64_t>(kCodeMax, (static_cast<uint64_t>(shift) << kMantissaBits) + rounded));
  }

  static double Decode(uint32_t code) {
    const uint32_t shift = std::max(1u, (code & kCodeMax) >> kMantissaBits) - 1;
    return static_cast<double>((code & kCodeMax) - (shift << kMantissaBits)) *
           static_cast<double>(uint64_t{1} << shift);
  }
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_SMALL_COUNT_H_
