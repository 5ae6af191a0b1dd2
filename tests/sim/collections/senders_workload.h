// Sends metrics as OpenTelemetry and Prometheus do, and queries and deletes their series.
//
// Processes restart and share their labels. Their cumulative points are lost, late, repeated and
// regrouped [C-24], and so are native histograms. Processes fork, their clocks are set back, and a
// Collector renames those that have an instance id [C-21]. sent_values.h judges the answers. No run
// is long enough for a fall to last, which tests/system/collections/totals_model_test.py covers.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_SENDERS_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_SENDERS_WORKLOAD_H_

#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

WorkloadKind SendersWorkload();

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_SENDERS_WORKLOAD_H_
