// Converts between versions and times.
//
// The upper 48 bits of a version are the milliseconds since 1970 by the clock of a leader, so a
// converted time is only as exact as the clocks are. The functions are pure.

#ifndef RASPUTIN_CLIENT_VERSIONS_H_
#define RASPUTIN_CLIENT_VERSIONS_H_

#include <cstdint>

namespace rasputin::client {

inline constexpr int kVersionFractionBits = 16;

// Returns the first version of a millisecond since 1970.
constexpr uint64_t VersionAtMs(uint64_t unix_ms) { return unix_ms << kVersionFractionBits; }
// Returns the millisecond since 1970 in which a version lies.
constexpr uint64_t MsOfVersion(uint64_t version) { return version >> kVersionFractionBits; }

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_VERSIONS_H_
