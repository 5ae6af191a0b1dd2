// The upkeep of the lanes that this store leads. It seals their runs, and hands these over [C-53].
//
// A range is tended for as long as it has runs. The store hands over one run at a time, so that
// only one view must be in memory for that. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_JOB_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_JOB_H_

#include <cstdint>
#include <map>
#include <memory>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/calls/upkeep.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class JournalJob : public FrontPart {
 public:
  JournalJob(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
             FrontCounters* counters, const CellSender* sender)
      : FrontPart(parts),
        options_(options),
        self_(self),
        store_(store),
        counters_(counters),
        sender_(sender) {}

  // Learns that a range of time series has changed, or has a new leader.
  void Visit(const UpkeepRange& range);
  // Adds the journals whose handover has made no step for a minute.
  void Report(Instant now, inspection::v1::StoreHealth* health) const;

 private:
  class Tending;

  Task<> Tend(uint64_t range_id);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  FrontCounters* const counters_;
  const CellSender* const sender_;
  std::map<uint64_t, std::shared_ptr<Tending>> tended_;  // By the id of the range.
  Semaphore handovers_{scheduler_, 1};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_JOB_H_
