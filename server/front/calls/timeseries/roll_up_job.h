// The upkeep of time series: it rolls up and removes due cells [C-14], and counts a range's series.
//
// A pass reads the heads of all series, and sends commands only for what it finds. Each replica
// judges the cells again, so a late or repeated command does no harm. The job is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_ROLL_UP_JOB_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_ROLL_UP_JOB_H_

#include "server/front/admission/front_counters.h"
#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"

namespace rasputin::server {

// Both must outlive the job.
Upkeep::Job NewRollUpJob(Items* items, TimeseriesCounters* counters);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_ROLL_UP_JOB_H_
