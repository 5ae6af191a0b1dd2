// Turns a drawn run into a contest: many groups of five voters that elect leaders all the time,
// under the faults of stragglers.h.
//
// The function keeps no state.

#ifndef RASPUTIN_TESTS_SIM_CONTEST_DRAW_H_
#define RASPUTIN_TESTS_SIM_CONTEST_DRAW_H_

#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/workload.h"

namespace rasputin::sim {

void DrawContest(ClusterOptions* cluster, WorkloadOptions* workload, FaultPlan* plan);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CONTEST_DRAW_H_
