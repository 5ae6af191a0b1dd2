// Simulates programs that repeat their orders, and programs that reuse request ids, under faults.
//
// An order with an idempotency key takes effect once, and all who send it get the same answer
// [T-97]. Of two writes with one request id, none is acknowledged without being executed [H-26]. A
// run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_REPEATS_RUN_H_
#define RASPUTIN_TESTS_SIM_REPEATS_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

// Returns the violation, or an empty string.
std::string RunRepeats(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_REPEATS_RUN_H_
