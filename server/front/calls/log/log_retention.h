// Trims partitions by age and size, and finishes the trims that others have begun [C-12].
//
// The leader of a head does this for the whole partition, as a job of Upkeep. It reads first, so a
// range without due records logs nothing. The same read finds the groups that lag. Not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_RETENTION_H_
#define RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_RETENTION_H_

#include "server/front/admission/front_counters.h"
#include "server/front/calls/items.h"
#include "server/front/calls/log/group_monitor.h"
#include "server/front/calls/upkeep.h"

namespace rasputin::server {

// All pointers must outlive the job.
Upkeep::Job LogRetentionJob(Items* items, RecordLogCounters* counters, GroupMonitor* monitor);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_RETENTION_H_
