// Creates, uses and drops collections with random replication factors and required labels, under
// the faults of a nemesis.
//
// Each acknowledged write must lie on enough disks, and only on allowed ones. In the end, the
// meta range must have the highest factor in use, and a majority of its stores must be enough
// to create a collection. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_FOUNDING_RUN_H_
#define RASPUTIN_TESTS_SIM_FOUNDING_RUN_H_

#include <cstdint>
#include <map>
#include <string>

namespace rasputin::sim {

struct FoundingReport {
  std::string violation;  // It is empty if there was none.
  std::map<std::string, uint64_t> totals;
};

FoundingReport RunFoundings(uint64_t seed, bool trace = false);
// Clients also begin creations that they never repeat. None may stay half made.
FoundingReport RunAbandonedFoundings(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_FOUNDING_RUN_H_
