// The upkeep of time series. It decides when a range gets a pass, and keeps its limits right
// [C-22].
//
// Between passes a visit reads only the range's counts. For a metric that goes on in other ranges,
// it asks those for theirs. It remembers the metrics with many series. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ROLL_UP_JOB_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ROLL_UP_JOB_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/calls/upkeep.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/timeseries/journal_job.h"

namespace rasputin::server {

class RollUpJob : public FrontPart {
 public:
  // The object makes itself the job of time series.
  RollUpJob(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
            FrontCounters* counters, Dispatcher* dispatcher, MetaClient* meta,
            const CellSender* sender, Upkeep* upkeep);

  // Returns the largest metrics of the ranges that this store leads, if they may be worth a
  // warning.
  std::vector<inspection::v1::LargeMetric> ListLargeMetrics(const ClockReading& now) const;
  const JournalJob& journal() const { return journal_; }

 private:
  struct Notes;
  class Visit;

  Task<Duration> VisitRange(UpkeepRange range);
  bool Leads(const ClockReading& now, uint64_t range_id) const;
  // Returns for how long a range with this many series is left alone after a pass.
  Duration PauseAfterPass(uint64_t series) const;

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  FrontCounters* const counters_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  std::map<uint64_t, std::shared_ptr<Notes>> notes_;  // By the id of the range.
  Instant next_sweep_ = Instant::min();
  JournalJob journal_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_ROLL_UP_JOB_H_
