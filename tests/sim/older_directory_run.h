// Simulates the first start of today's program on directories below cluster version 15.
//
// A minority of the stores stays away, for long or for ever. The others crash, and messages are
// lost. The run checks that a store closes the way back when it opens, that the meta range reaches
// the newest version with only a quorum and before any other command, that no change of settings,
// users or backups is refused, and that a late store catches up. The directories hold only a new
// cluster; tests/released opens those that the releases wrote. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_OLDER_DIRECTORY_RUN_H_
#define RASPUTIN_TESTS_SIM_OLDER_DIRECTORY_RUN_H_

#include <cstdint>
#include <map>
#include <string>

namespace rasputin::sim {

// Returns the violation, or an empty string. It adds the situations that it met to `totals`.
std::string RunOlderDirectories(uint64_t seed, std::map<std::string, uint64_t>* totals);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_OLDER_DIRECTORY_RUN_H_
