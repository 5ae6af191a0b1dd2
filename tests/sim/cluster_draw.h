// Draws the machines, links and settings of a cluster from a seed.
//
// The function keeps no state.

#ifndef RASPUTIN_TESTS_SIM_CLUSTER_DRAW_H_
#define RASPUTIN_TESTS_SIM_CLUSTER_DRAW_H_

#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/random.h"
#include "tests/sim/run.h"

namespace rasputin::sim {

ClusterOptions DrawCluster(const SimulationOptions& options, Random* random);
// Shortens the durations and buffers of a drawn cluster and plan, so that two seconds reach them.
void DrawShortRun(const SimulationOptions& options, Random* random, ClusterOptions* cluster,
                  FaultPlan* plan);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CLUSTER_DRAW_H_
