// Keeps the store's time in the file CLOCK beside the manifest, and judges the clock by it at the
// next start.
//
// A process cannot tell a long stop from a clock that has jumped. Beyond --downtime-max-seconds the
// store therefore goes on from the recorded time, and deletes nothing that was not due then. Older
// programs ignore the file. A missing or damaged one, and a failed write, stop nothing. Open comes
// first, and then only the scheduler's one task uses the object.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_CLOCK_RECORD_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_CLOCK_RECORD_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "consensus/log/segment_file.h"
#include "range/state/store_options.h"
#include "server/os/background/work_scheduler.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

class ClockRecord {
 public:
  // `store_time_us` returns the time of the open store in microseconds since 1970, or 0 if that is
  // not known now. The pointers must outlive the scheduler's tasks.
  ClockRecord(const Flags* flags, WorkScheduler* scheduler, std::function<int64_t()> store_time_us)
      : flags_(*flags), scheduler_(scheduler), store_time_us_(std::move(store_time_us)) {}

  // Returns `options` with what they say about time, for a store that opens when the wall clock
  // shows `wall_us`.
  range::StoreOptions Open(range::StoreOptions options, int64_t wall_us,
                           consensus::log::SegmentDirectory* log);
  // Call this once the store is open. It records the time now and then.
  void Start();

 private:
  bool IsDateConfirmed(int64_t wall_us) const;
  void Record(int64_t time_us);

  const Flags& flags_;
  WorkScheduler* const scheduler_;
  const std::function<int64_t()> store_time_us_;
  consensus::log::SegmentDirectory* log_ = nullptr;
  int64_t recorded_us_ = 0;
  bool started_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_CLOCK_RECORD_H_
