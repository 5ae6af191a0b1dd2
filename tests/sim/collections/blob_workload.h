// Sets, swaps, deletes and reads kv values on both sides of the size that is separated [C-1].
//
// It also gives all stores of a run their blob files, and audits those at the end.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_BLOB_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_BLOB_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind BlobWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_BLOB_WORKLOAD_H_
