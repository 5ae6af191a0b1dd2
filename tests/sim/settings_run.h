// Simulates nodes with different flags under faults, in a cluster that has no settings yet.
//
// No flag may take a replica away or reach another node alone, and a command must win everywhere. A
// run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_SETTINGS_RUN_H_
#define RASPUTIN_TESTS_SIM_SETTINGS_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

// Returns the violation, or an empty string.
std::string RunSettings(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_SETTINGS_RUN_H_
