// Owns the parts that serve LogService, and itself serves the calls about whole streams.
//
// Appends, reads, groups and polls have parts of their own. kv/log/README.md has the rules. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_CALLS_H_

#include <cstdint>
#include <string>

#include "rasputin/log/v1/log.pb.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"
#include "server/front/services/logs/group_monitor.h"
#include "server/front/services/logs/log_appends.h"
#include "server/front/services/logs/log_groups.h"
#include "server/front/services/logs/log_poll.h"
#include "server/front/services/logs/log_ranges.h"
#include "server/front/services/logs/log_readers.h"
#include "server/front/services/logs/log_retention.h"
#include "server/front/services/logs/lopsided_streams.h"
#include "server/front/services/logs/retention_limits.h"
#include "server/front/services/logs/saved_batches.h"

namespace rasputin::server {

class LogCalls : public FrontPart {
 public:
  LogCalls(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
           FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
           ClusterVersion* version, CallTable* calls, Items* items, InnerCalls* inner,
           Upkeep* upkeep, Coordinator* coordinator, LeaseRanges* leases,
           ProtectedTimestamps* protections, Positions* positions);

  Task<CallResult> Trim(OpenCall open);
  Task<CallResult> Describe(OpenCall open);
  Task<CallResult> List(OpenCall open);

  GroupMonitor& monitor() { return monitor_; }
  const LopsidedStreams& lopsided() const { return lopsided_; }

 private:
  // Sets `expiring_before` in the partitions of a page that some group has not read to the end. One
  // whose ranges do not answer within a second is left as it is.
  Task<> MarkExpiring(uint64_t collection, std::string stream, RetentionLimits limits,
                      log::v1::DescribeResponse* page);
  Task<> MarkPartition(LogPartition partition, RetentionLimits limits, log::v1::Partition* marked);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Items* const items_;
  const ProtectedTimestamps* const protections_;
  LogRanges ranges_;
  LogAppends appends_;
  SavedBatches saved_batches_;
  LogReaders readers_;
  LogGroups groups_;
  LogPolls polls_;
  GroupMonitor monitor_;
  LopsidedStreams lopsided_;
  LogRetention retention_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_CALLS_H_
