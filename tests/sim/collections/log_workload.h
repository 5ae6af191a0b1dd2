// Producers, readers, trimmers and members of a group, on the partitions of two streams.
//
// log_ledger.h judges what they were answered.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind LogWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_WORKLOAD_H_
