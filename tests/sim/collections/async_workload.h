// Sets in a kv collection with leader-only acknowledgements, and the checker of their rules [C-15]
// to [C-19].
//
// ../README.md lists what it checks. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_ASYNC_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_ASYNC_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind AsyncWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_ASYNC_WORKLOAD_H_
