// Loses stores at a random moment of a history with splits, merges and moves, and recovers.
//
// Afterwards each key must be served by exactly one range. It must be as new as any survivor had
// it, unless the plan names it as lost. If its range kept a quorum, no acknowledged write may be
// gone. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_DISASTERS_DISASTER_RUN_H_
#define RASPUTIN_TESTS_SIM_DISASTERS_DISASTER_RUN_H_

#include <cstdint>
#include <map>
#include <string>

namespace rasputin::sim {

// Returns the violation, or an empty string. It adds the situations that it has met to `totals`.
std::string RunDisaster(uint64_t seed, std::map<std::string, uint64_t>* totals);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_DISASTERS_DISASTER_RUN_H_
