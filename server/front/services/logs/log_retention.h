// Trims partitions by age and size, and finishes the trims that others have begun [C-12].
//
// The leader of a head does this for the whole partition, as a job of Upkeep. It reads first, so a
// range without due records logs nothing. The same read finds the groups that lag, and those
// that lack baselines [C-59]. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_RETENTION_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_RETENTION_H_

#include <cstdint>
#include <set>

#include "server/front/calls/upkeep.h"
#include "server/front/services/logs/group_monitor.h"
#include "server/front/services/logs/log_groups.h"
#include "server/front/services/logs/log_ranges.h"
#include "server/front/services/logs/lopsided_streams.h"

namespace rasputin::server {

class LogRetention : public FrontPart {
 public:
  LogRetention(PartList* parts, const FrontOptions* options, StorePort* store,
               FrontCounters* counters, Upkeep* upkeep, LogRanges* ranges, LogGroups* groups,
               GroupMonitor* monitor, LopsidedStreams* lopsided);

 private:
  Task<Duration> VisitRange(UpkeepRange range);
  Task<> EndPause(uint64_t range_id, Duration pause);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  LogRanges* const ranges_;
  LogGroups* const groups_;
  GroupMonitor* const monitor_;
  LopsidedStreams* const lopsided_;
  std::set<uint64_t> pausing_;  // The last visits of these ranges had much work.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_RETENTION_H_
