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
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::range {

struct NewRange {
  // Its only member is on the reported store with the lowest id.
  storage::v1::LostRange lost;
  // The rows that it begins with, by engine key. They keep what has survived elsewhere consistent.
  std::map<std::string, std::string> rows;
  // It holds client leases, and some report lacks the keys that are to end with them.
  bool lacks_leased_keys = false;
};

struct LossPlan {
  std::vector<NewRange> ranges;  // They are in key order.
  // If this is not empty, it says why the ranges cannot be made, and what to do. They are then only
  // those that the reports suggest to be lost.
  std::string obstacle;
};

// Returns what PlanRecovery needs of the reports.
std::vector<storage::v1::StoreReport> StoreReportsOf(
    const std::vector<storage::v1::SurvivorReport>& reports);

// Fails as PlanRecovery does. `cluster_version` is that of the store which makes the ranges.
absl::StatusOr<LossPlan> PlanLostRanges(const std::vector<storage::v1::SurvivorReport>& reports,
                                        const std::vector<consensus::StoreId>& lost,
                                        uint32_t cluster_version);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_LOST_RANGES_H_
