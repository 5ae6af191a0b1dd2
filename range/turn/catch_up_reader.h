// Reads the log entries that lagging members lack in a job, so that no iteration waits for them.
//
// A store that returns lacks entries of many ranges at once, and they lie scattered over the disk.
// One job of bounded size runs at a time, and the ranges are served in the order of their asking.
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_CATCH_UP_READER_H_
#define RASPUTIN_RANGE_TURN_CATCH_UP_READER_H_

#include <deque>

#include "consensus/core/ready.h"
#include "consensus/log/shared_log.h"
#include "range/state/replica_table.h"

namespace rasputin::range {

class CatchUpReader {
 public:
  // The arguments must outlive the object, and it must outlive its job.
  CatchUpReader(const consensus::log::SharedLog* log, ReplicaTable* replicas)
      : log_(log), replicas_(replicas) {}
  CatchUpReader(const CatchUpReader&) = delete;
  CatchUpReader& operator=(const CatchUpReader&) = delete;

  // The range's core is answered and woken in a later iteration, if it still leads.
  void Enqueue(RangeId range, const consensus::WantedEntries& wanted) {
    waiting_.push_back({range, wanted});
  }
  // Does nothing while a job runs or nothing waits. Call it in each iteration.
  void StartJob();

 private:
  class EntriesJob;
  struct Order {
    RangeId range;
    consensus::WantedEntries wanted;
  };

  const consensus::log::SharedLog* const log_;
  ReplicaTable* const replicas_;
  std::deque<Order> waiting_;
  bool has_job_ = false;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_CATCH_UP_READER_H_
