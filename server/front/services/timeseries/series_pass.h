// One pass over the series of a range: it rolls up due cells [C-14], counts [C-22] and indexes
// [C-51].
//
// A pass reads the heads of all series, and sends commands only for what it finds. Each replica
// judges the rows again, so a late or repeated command does no harm. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_PASS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_PASS_H_

#include <cstdint>
#include <optional>

#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_counts.h"
#include "server/front/calls/upkeep.h"
#include "server/front/services/timeseries/metric_census.h"

namespace rasputin::server {

struct PassResult {
  uint64_t series = 0;
  uint64_t due_ms = kv::kNeverMs;  // No row was due before this time.
  MetricCensus::Metrics metrics;
  kv::MetricTable seen;  // See MetricCensus::seen.
  bool counts_are_inherited = false;
};

// Returns nullopt after any failure, and after a change of the range. `range` must outlive the
// task.
Task<std::optional<PassResult>> RunSeriesPass(const FrontOptions* options, StorePort* store,
                                              FrontCounters* counters, Scheduler* scheduler,
                                              Dispatcher* dispatcher, MetaClient* meta,
                                              const UpkeepRange* range);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_PASS_H_
