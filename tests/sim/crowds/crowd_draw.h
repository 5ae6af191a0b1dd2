// Turns a drawn run into a crowd: many clients with request ids that come and go, and that send
// late duplicates while ranges split and merge in many slices.
//
// The function keeps no state.

#ifndef RASPUTIN_TESTS_SIM_CROWDS_CROWD_DRAW_H_
#define RASPUTIN_TESTS_SIM_CROWDS_CROWD_DRAW_H_

#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/workload.h"

namespace rasputin::sim {

void DrawCrowd(ClusterOptions* cluster, WorkloadOptions* workload, FaultPlan* plan);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CROWDS_CROWD_DRAW_H_
