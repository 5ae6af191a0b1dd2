// One run of large values, logs, objects, time series and leader-only acknowledgements under
// faults, or one of a keyspace.
//
// ../README.md says what is checked. A run is a function of its options.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_COLLECTION_RUN_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_COLLECTION_RUN_H_

#include <set>
#include <string>

#include "tests/sim/run.h"

namespace rasputin::sim::collections {

// SimulationOptions::without takes these names in a run without a keyspace.
std::set<std::string> WorkloadNames();

Report RunCollections(const SimulationOptions& options);

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_COLLECTION_RUN_H_
