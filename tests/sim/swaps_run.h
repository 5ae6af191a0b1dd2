// Simulates swaps of collections, and the loss of a range, beside clients that never stop.
//
// A run depends only on its seed. Both functions return the violation, or an empty string.

#ifndef RASPUTIN_TESTS_SIM_SWAPS_RUN_H_
#define RASPUTIN_TESTS_SIM_SWAPS_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

// Under faults, each call must reach the collection that has its name. No earlier snapshot
// and no lock may outlast a swap, and a swap whose node dies must not block the clients for ever.
std::string RunSwaps(uint64_t seed);

// No client may use a lost range before its collection is restored, or its loss is accepted.
// What has survived must be there afterwards.
std::string RunLostRange(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_SWAPS_RUN_H_
