// The clients of a keyspace of etcd. keyspace_judge.h judges what they are told.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections::keyspace {

WorkloadKind KeyspaceWorkload();

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_WORKLOAD_H_
