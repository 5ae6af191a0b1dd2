// Writes and reads unsigned numbers with the most significant byte first, so that they sort like
// their bytes.
//
// The functions are pure. They handle up to 8 bytes, and drop the high bits that do not fit.

#ifndef RASPUTIN_API_WIRE_BIG_ENDIAN_H_
#define RASPUTIN_API_WIRE_BIG_ENDIAN_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::api {

inline void AppendBigEndian(uint64_t number, size_t bytes, std::string* out) {
  while (bytes-- > 0) out->push_back(static_cast<char>(number >> (8 * bytes)));
}

inline std::string BigEndian(uint64_t number, size_t bytes) {
  std::string encoded;
  AppendBigEndian(number, bytes, &encoded);
  return encoded;
}

inline uint64_t ReadBigEndian(absl::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_WIRE_BIG_ENDIAN_H_
