// Gives a gray failure to the leader, or to all stores, while clients write and the balancer runs.
//
// A sick leader must lose its ranges within 15 s and get none back while it is sick. Stores
// that are equally slow or merely far away must keep theirs. Writes that outrun compactions
// must wait, without a failure or a stall. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_SICKNESS_RUN_H_
#define RASPUTIN_TESTS_SIM_SICKNESS_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

// This many consecutive seeds have each ailment once.
inline constexpr uint64_t kAilmentCount = 12;
inline constexpr uint64_t kMachineAilmentCount = 3;

struct SicknessReport {
  std::string ailment;
  std::string violation;        // It is empty if there was none.
  double handover_seconds = 0;  // After this time the sick store led nothing.
};

SicknessReport RunSickness(uint64_t seed, bool trace = false);
// One machine has three stores, and two others have one each. Whole machines are ailing.
SicknessReport RunSickMachines(uint64_t seed, bool trace = false);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_SICKNESS_RUN_H_
