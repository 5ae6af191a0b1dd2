// Draws the machines, links and settings of a cluster from a seed.
//
// The function keeps no state.

#ifndef RASPUTIN_TESTS_SIM_CLUSTER_DRAW_H_
#define RASPUTIN_TESTS_SIM_CLUSTER_DRAW_H_

#include "tests/sim/cluster.h"
#include "tests/sim/random.h"
#include "tests/sim/run.h"

namespace rasputin::sim {

ClusterOptions DrawCluster(const SimulationOptions& options, Random* random);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CLUSTER_DRAW_H_
