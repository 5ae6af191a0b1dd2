// Counts and deletes intervals while batches and commits add keys to them [T-126] [T-127].
//
// Each key is written once, so the versions in the answers say which deletions must take it and
// which counts must have it. Commits also lock old keys. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_INTERVAL_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_INTERVAL_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind IntervalWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_INTERVAL_WORKLOAD_H_
