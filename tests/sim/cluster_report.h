// Looks at a cluster at the end of a run, whatever its load was.
//
// The functions let no simulated time pass.

#ifndef RASPUTIN_TESTS_SIM_CLUSTER_REPORT_H_
#define RASPUTIN_TESTS_SIM_CLUSTER_REPORT_H_

#include <cstdint>

#include "tests/sim/cluster.h"
#include "tests/sim/run.h"

namespace rasputin::sim {

// Returns whether all members of each range hold the same rows, and counts the strays.
bool ReplicasAgree(Cluster* cluster, Report* report);
// Reports a timer that lies in the past for ever, which would keep a real executor spinning.
// Each store may take `explained` more turns.
void JudgeTurns(Cluster* cluster, uint64_t explained = 0);
// Fills in the violation, the situations, and what machines and network have counted.
void CountCluster(Cluster* cluster, Report* report);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CLUSTER_REPORT_H_
