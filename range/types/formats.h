// The newest formats of a store that this version reads and writes.
//
// `rasputind --version` prints them. range/README.md describes the formats themselves.

#ifndef RASPUTIN_RANGE_TYPES_FORMATS_H_
#define RASPUTIN_RANGE_TYPES_FORMATS_H_

#include <cstdint>

namespace rasputin::range {

// The manifest of a storage directory records this number.
inline constexpr uint32_t kStoreFormat = 1;
// The header of a snapshot carries this number.
inline constexpr uint32_t kSnapshotFormat = 1;

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_FORMATS_H_
