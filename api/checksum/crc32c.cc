// See crc32c.h. A checksum is a polynomial over GF(2) whose highest bit stands for x^0. Appending n
// bytes multiplies it by x^(8n), and adds the checksum of those bytes.

#include "api/checksum/crc32c.h"

#include <isa-l/crc.h>

#include <algorithm>
#include <array>
#include <cstddef>

namespace rasputin::api {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;
constexpr uint32_t kOne = uint32_t{1} << 31;
constexpr size_t kStepBytesMax = 1 << 30;  // ISA-L takes the size as an int.

constexpr uint32_t Multiply(uint32_t a, uint32_t b) {
  uint32_t product = 0;
  for (; a != 0; a <<= 1) {
    product ^= (a >> 31) * b;
    b = (b >> 1) ^ (b & 1) * kPolynomial;
  }
  return product;
}

// Element i is the factor for 2^i bytes.
constexpr std::array<uint32_t, 64> kFactors = [] {
  std::array<uint32_t, 64> factors{kOne >> 8};
  for (size_t i = 1; i < factors.size(); ++i) factors[i] = Multiply(factors[i - 1], factors[i - 1]);
  return factors;
}();

}  // namespace

uint32_t Crc32c(absl::string_view bytes, uint32_t before) {
  uint32_t state = ~before;
  while (!bytes.empty()) {
    const size_t size = std::min(bytes.size(), kStepBytesMax);
    auto* data = reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data()));
    state = crc32_iscsi(data, static_cast<int>(size), state);
    bytes.remove_prefix(size);
  }
  return ~state;
}

uint32_t Crc32c(const absl::Cord& bytes) {
  uint32_t crc = 0;
  for (const absl::string_view chunk : bytes.Chunks()) crc = Crc32c(chunk, crc);
  return crc;
}

uint32_t JoinCrc32c(uint32_t first, uint32_t second, uint64_t second_bytes) {
  for (size_t i = 0; second_bytes != 0; ++i, second_bytes >>= 1) {
    if ((second_bytes & 1) != 0) first = Multiply(first, kFactors[i]);
  }
  return first ^ second;
}

}  // namespace rasputin::api
