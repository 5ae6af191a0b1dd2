// Sends metrics as OpenTelemetry and Prometheus do, and queries and deletes their series.
//
// Processes restart and share their labels. Their cumulative points are lost, late, repeated and
// regrouped [C-24], and so are native histograms. A Collector renames some of those points [C-21].
// sent_values.h judges the answers.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_SENDERS_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_SENDERS_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind SendersWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_SENDERS_WORKLOAD_H_
