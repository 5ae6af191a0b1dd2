// Simulates rival restores beside clients under faults, with the calls that backups rely on.
//
// No acknowledged append may be lost, and no client may see a part of a restore [T-92]. A held
// version keeps its trimmed records [C-12], a backup's history is accepted only if the cluster has
// had it [T-93], and no revision falls [E-16]. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_RESTORES_RUN_H_
#define RASPUTIN_TESTS_SIM_RESTORES_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

// Returns the violation, or an empty string.
std::string RunRestores(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_RESTORES_RUN_H_
