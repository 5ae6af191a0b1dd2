// Named runs of a cluster of cores. Some inject random faults, and the others stage the situation
// in which one rule matters.
//
// A run depends only on its seed and reports the first violation. A CHECK of the core may end the
// process before the run returns.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_RUNS_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_RUNS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "consensus/core/testing/core_cluster.h"

namespace rasputin::consensus {

enum class CoreRun : uint8_t {
  kRandom,   // Faults strike at random. Afterwards all replicas must converge.
  kUnlucky,  // Leaders crash soon after their election. A message holds one entry.
  kChanges,  // Members change, logs are cut, and single replicas raise their terms.
  // A follower is bound again after a cut link heals. Then it is partitioned away together with the
  // leader [H-8] [H-9].
  kReboundFollower,
  kLearnersGo,    // Two learners are removed at once and do not hear of it [H-14].
  kHalves,        // A partition separates the old voters from their replacements [H-14].
  kLateSnapshot,  // A snapshot arrives once more after its receiver was removed [H-14].
  kLateVote,      // A vote arrives during the candidate's next campaign [H-2].
  kLostAppend,    // The last appends before the group goes idle are lost [H-9].
};

// These convert between a run and the name under which it is printed.
const char* ToString(CoreRun run);
std::optional<CoreRun> CoreRunOf(const std::string& name);

struct CoreRunResult {
  std::string violation;  // The first violation, or empty if there was none.
  ClusterCounts counts;
};

CoreRunResult RunCores(CoreRun run, uint64_t seed);

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_RUNS_H_
