// Records, repeats and queries values while their cells are rolled up [C-13] [C-14].
//
// Each value has a bucket of its own at all levels, so the checker can find it in any histogram.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_TIMESERIES_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_TIMESERIES_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind TimeseriesWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_TIMESERIES_WORKLOAD_H_
