// Draws the cluster, the load and the faults of a run with transactions from its seed.
//
// All durations and limits are so small that two simulated seconds reach them. It keeps no state.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_SETUP_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_SETUP_H_

#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/run.h"
#include "tests/sim/transactions/load_options.h"

namespace rasputin::sim::transactions {

struct Setup {
  ClusterOptions cluster;
  LoadOptions load;
  FaultPlan plan;
  std::string actions;  // Names what the load has, as SimulationOptions::without takes it.
};

Setup DrawSetup(const SimulationOptions& options);

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_SETUP_H_
