// Changes the own users of a keyspace while they call at all nodes, and judges each answer [E-31].
//
// Each right is given once and taken once, so the times of those two calls say what an answer must
// be.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_USERS_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_USERS_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind KeyspaceUsersWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_USERS_WORKLOAD_H_
