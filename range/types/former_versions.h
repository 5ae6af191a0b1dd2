// The cluster versions below kOldestClusterVersion on which stored data still depends.
//
// A replica replays its log from before an upgrade, and must refuse again what was refused then.
// So only code that applies commands or reads stored data may use these, and none that proposes.

#ifndef RASPUTIN_RANGE_TYPES_FORMER_VERSIONS_H_
#define RASPUTIN_RANGE_TYPES_FORMER_VERSIONS_H_

#include <cstdint>

namespace rasputin::range::former {

inline constexpr uint32_t kPermissionsVersion = 2;  // It allows users, roles and tokens.
// The first range of a cluster that was founded at this version or a later one has a floor [T-40].
inline constexpr uint32_t kRecoveryVersion = 5;
inline constexpr uint32_t kBackupsVersion = 10;   // It allows the list of backups.
inline constexpr uint32_t kSettingsVersion = 12;  // It allows settings of the cluster.

}  // namespace rasputin::range::former

#endif  // RASPUTIN_RANGE_TYPES_FORMER_VERSIONS_H_
