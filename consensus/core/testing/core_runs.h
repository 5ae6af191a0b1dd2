// Named runs of a cluster of cores. Some inject random faults, and the others stage the situation
// in which one rule matters.
//
// A run depends only on its seed and reports the first violation. A CHECK of the core may end the
// process before the run returns.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_RUNS_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_RUNS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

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
  // A leader of five voters meets a higher term. It keeps its lease with even seeds. With odd ones
  // it lacks the votes for that [H-12].
  kStranded,
  kStrandedQuery,  // Followers ask about their old bindings after such a re-election [H-11].
  kOvertakenVote,  // A request for a vote arrives after the entries of a newer leader [H-3].
  kLateAppend,     // The first append of a term arrives after the term's release [H-11].
  kAbdication,     // A leader abdicates, and is cut off as soon as its releases have arrived [H-7].
  kLatePull,       // Pulled entries arrive after those of a new leader [H-13].
  kNewEpoch,       // A follower's store supports the leader again, but no append binds it [H-6].
  kSplitChild,     // The group is the child of a split, and its first leader is cut off [H-15].
};

std::vector<CoreRun> AllCoreRuns();

// These convert between a run and the name under which it is printed.
const char* ToString(CoreRun run);
std::optional<CoreRun> CoreRunOf(const std::string& name);

struct CoreRunResult {
  std::string violation;  // The first violation, or empty if there was none.
  ClusterCounts counts;
};

// If `adjust` is given, it may change the options that the run has chosen for its cluster.
CoreRunResult RunCores(CoreRun run, uint64_t seed,
                       const std::function<void(ClusterOptions*)>& adjust = nullptr);

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_RUNS_H_
