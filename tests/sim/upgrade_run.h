// Simulates an upgrade that races with downgrades, joins, crashes, cut links and full disks.
//
// It checks that no listed store can run a program that knows less than the cluster version, and
// that the upgrade finishes by itself when the faults have ended. An older program is today's with
// a lower UpgradeOptions::known_version; tests/released runs the real one. A run depends only on
// its seed.

#ifndef RASPUTIN_TESTS_SIM_UPGRADE_RUN_H_
#define RASPUTIN_TESTS_SIM_UPGRADE_RUN_H_

#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::sim {

struct UpgradeReport {
  std::string violation;              // It is empty if there was none.
  std::vector<std::string> refusals;  // The messages of all that failed.
};

UpgradeReport RunUpgrade(uint64_t seed);

// Places a hold while the upgrade is about to finish by itself, or in a mixed cluster with a store
// down. It checks that no store that has saved the hold closes its way back, that the hold
// outlives those that saved it first, and that a release or FinishUpgrade ends it.
UpgradeReport RunHeldUpgrade(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_UPGRADE_RUN_H_
