// The checksum with which the small files beside a store's log begin.
//
// 64-bit FNV-1a is fast enough, because these files are rarely written. The function is pure.

#ifndef RASPUTIN_RANGE_TYPES_FILE_CHECKSUM_H_
#define RASPUTIN_RANGE_TYPES_FILE_CHECKSUM_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::range {

inline constexpr size_t kFileChecksumBytes = 8;

inline std::string FileChecksum(absl::string_view bytes) {
  uint64_t hash = 14695981039346656037ULL;
  for (const char c : bytes) hash = (hash ^ static_cast<uint8_t>(c)) * 1099511628211ULL;
  std::string checksum;
  kv::AppendFixed64(hash, &checksum);
  return checksum;
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_FILE_CHECKSUM_H_
