// Finds the keys of which no surviving store has a replica, and plans empty ranges for them.
//
// The survivors' replicas decide what is lost, because the directory may lag behind. The directory
// only gives the new ranges their ids, bounds and types. The function is pure, so every survivor
// reaches the same plan from the same reports. offline_store.h carries it out.

#ifndef RASPUTIN_RANGE_OFFLINE_LOST_RANGES_H_
#define RASPUTIN_RANGE_OFFLINE_LOST_RANGES_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "range/offline/missed_rows.h"
#include "range/offline/range_verdicts.h"
#include "range/offline/survivors.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::range {

struct NewRange {
  // Its only member is on the lowest store that keeps no stale replica with some of its keys.
  storage::v1::LostRange lost;
  // The rows that it begins with, by engine key. They keep what has survived elsewhere consistent.
  std::map<std::string, std::string> rows;
  // It holds client leases, and some report lacks the keys that are to end with them.
  bool lacks_leased_keys = false;
};

// Returns the ranges in key order. It sets `obstacle`, with advice, if they cannot be made. While
// reports are missing, it returns only those that the directory lists on lost stores.
std::vector<NewRange> PlanLostRanges(const Survivors& survivors, const RangeVerdicts& verdicts,
                                     const MissedRows& missed, std::string* obstacle);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_LOST_RANGES_H_
