// CRC-32C (Castagnoli), the checksum of objects, of the log's frames and of large values.
//
// The checksum of no bytes is 0. The functions are pure.

#ifndef RASPUTIN_API_CHECKSUM_CRC32C_H_
#define RASPUTIN_API_CHECKSUM_CRC32C_H_

#include <cstdint>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

// `before` is the checksum of the bytes that precede these.
uint32_t Crc32c(absl::string_view bytes, uint32_t before = 0);
uint32_t Crc32c(const absl::Cord& bytes);
// Returns the checksum of two parts in a row, without reading them.
uint32_t JoinCrc32c(uint32_t first, uint32_t second, uint64_t second_bytes);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CHECKSUM_CRC32C_H_
