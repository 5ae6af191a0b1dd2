// Simulates clocks that differ by up to a second from their median, under one client that writes to
// several ranges in turn.
//
// A restore point holds the writes up to a version, so it existed only if versions rise in the
// order of the writes [T-99]. The run checks that, and that no version is ahead of the fastest
// clock. It judges only once a step, a restart or a partition has settled. It depends only on its
// seed.

#ifndef RASPUTIN_TESTS_SIM_SKEW_RUN_H_
#define RASPUTIN_TESTS_SIM_SKEW_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

struct SkewReport {
  std::string violation;  // It is empty if there was none.
  // Counts the writes whose leader's clock was more than 0.1 s behind that of the write before.
  int behind = 0;
};

SkewReport RunSkewedClocks(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_SKEW_RUN_H_
