// The trailer is the last chunk of a snapshot. It lets the receiver check all earlier chunks.
//
// It holds a format byte, the CRC-32C of all earlier data (4 bytes) and the number of earlier
// chunks (8 bytes), both big-endian. The functions are pure.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_TRAILER_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_TRAILER_H_

#include <cstdint>
#include <optional>

#include "absl/strings/cord.h"

namespace rasputin::range {

struct SnapshotTrailer {
  uint32_t crc32c = 0;
  uint64_t chunks = 0;

  friend bool operator==(const SnapshotTrailer& a, const SnapshotTrailer& b) {
    return a.crc32c == b.crc32c && a.chunks == b.chunks;
  }
};

absl::Cord EncodeTrailer(const SnapshotTrailer& trailer);
// Returns nullopt if `data` is not a trailer or has a newer format.
std::optional<SnapshotTrailer> DecodeTrailer(const absl::Cord& data);

// CRC-32C (Castagnoli) of `data`, continuing from `crc`.
uint32_t ChecksumOf(const absl::Cord& data, uint32_t crc = 0);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_TRAILER_H_
