// Simulates a machine whose wall clock is wrong, while stores crash, pause and are replaced.
//
// It checks that this one clock moves no version forward, expires no key and has no write refused.
// In half of the runs all clocks are then a year ahead for a while, and the ranges must come back
// [T-60] while writes go on and leaders die. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_CLOCK_RUN_H_
#define RASPUTIN_TESTS_SIM_CLOCK_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

struct ClockReport {
  std::string violation;  // It is empty if there was none.
  int replaced = 0;       // Counts the stores that were replaced under a wrong clock.
  bool rewound = false;
};

ClockReport RunWrongClocks(uint64_t seed);
// [T-70] The clock of a lone store jumps ahead. It must serve clients of both dates, execute their
// writes once, and expire nothing early.
ClockReport RunUnconfirmedDate(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CLOCK_RUN_H_
