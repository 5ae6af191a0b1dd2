// Clients that put, upload, read, list and delete objects, and often dawdle or leave halfway.
//
// ObjectJournal judges their answers. In the end, the rows must hold all pieces of the present
// objects and no others.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_OBJECT_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_OBJECT_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind ObjectWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_OBJECT_WORKLOAD_H_
