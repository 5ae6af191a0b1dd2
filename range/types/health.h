// How a store and its peers fare; see range/health/README.md.
//
// These are plain values.

#ifndef RASPUTIN_RANGE_TYPES_HEALTH_H_
#define RASPUTIN_RANGE_TYPES_HEALTH_H_

#include <cstdint>
#include <map>
#include <string>

#include "consensus/core/types.h"

namespace rasputin::range {

// A sick store hands its leaderships to one with a lower value. The numbers are on the wire.
enum class Fitness : uint8_t { kWell = 1, kRecovering = 2, kSlow = 3, kUnable = 4 };

constexpr bool IsSick(Fitness fitness) { return fitness >= Fitness::kSlow; }

// The numbers are on the wire.
enum class Sickness : uint8_t {
  kNone = 0,
  kSlowDisk = 1,
  kBadNetwork = 2,
  kPauses = 3,
  kEngineBehind = 4,
  kEngineStalled = 5,
  kDiskFull = 6,
};

// What a store tells its peers of itself.
struct Condition {
  Fitness fitness = Fitness::kWell;
  Sickness sickness = Sickness::kNone;  // A recovering store names its last one.
  consensus::Duration sync{};           // Writes of the log, or slower reads, usually take this.
  consensus::Duration jitter{};         // Round trips to most peers are often this late.
  double pressure = 0;                  // See kv::EngineDebt.
  bool is_disk_full = false;
};

struct Health {
  // A store that tells nothing counts as well.
  Condition OfPeer(consensus::StoreId store) const {
    const auto found = peers.find(store);
    return found == peers.end() ? Condition() : found->second;
  }

  Condition own;
  std::map<consensus::StoreId, Condition> peers;  // These were heard lately.
  std::string symptom;                            // While the store is sick, this clause says why.
  bool is_outlier = false;     // The store is sick, and a majority of it and its peers is not.
  bool is_backlogged = false;  // The engine has been under pressure for ten seconds.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_HEALTH_H_
