// The jumps in the ids of collections. A backup takes any other gap for a missed collection.

#ifndef RASPUTIN_API_RESTORES_SKIPPED_IDS_H_
#define RASPUTIN_API_RESTORES_SKIPPED_IDS_H_

#include <cstdint>

namespace rasputin::api {

// A recovery of the meta range skips this many [H-14].
inline constexpr uint64_t kCollectionIdsSkipped = 1'000'000;

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_SKIPPED_IDS_H_
