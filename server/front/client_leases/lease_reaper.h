// Asks the ranges of client leases that this store leads for due leases, and has those swept.
//
// It holds nothing that must survive: a range lists a lease again until its row is gone [T-25]. A
// store that leads no such range does no periodic work here. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_REAPER_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_REAPER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <set>

#include "client/route/router.h"
#include "server/front/admission/front_counters.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/client_leases/lease_sweeper.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class LeaseReaper {
 public:
  // Each range is asked at least once in `period`. All pointers must outlive the object.
  LeaseReaper(Duration period, const StorePort* store, Dispatcher* dispatcher,
              const client::Router* router, LeaseRanges* ranges, LeaseSweeper* sweeper,
              FrontCounters* counters);

  // This may be called within the store's turn, for a range of any collection.
  void OnLeader(RangeId range, StoreId leader);
  // Looks at the ranges that the store has begun to lead. Returns true if there were any.
  bool Run(const ClockReading& now);
  bool HasWork() const { return !newly_led_.empty() && !finding_; }

 private:
  // Holds leases that wait for one kind of work.
  struct Backlog {
    std::deque<uint64_t> waiting;
    std::set<uint64_t> known;  // These wait or are being worked on.
    int jobs = 0;
  };

  void FindCollection(const ClockReading& now, uint64_t highest_seen);
  void Poll(const ClockReading& now, RangeId range);
  // Starts the work that a listing asks for, and arranges the next listing.
  void OnDue(const ClockReading& now, RangeId range, const LeaseRanges::Result& due);
  // `has_time` says that the event loop has just run a timer punctually.
  void StartJobs(const ClockReading& now, bool has_time = false);

  const Duration period_;
  const StorePort* const store_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
  LeaseRanges* const ranges_;
  LeaseSweeper* const sweeper_;
  FrontCounters* const counters_;

  std::set<RangeId> newly_led_;
  bool finding_ = false;
  // If the collection of the leases has an id up to this one, it has been found.
  uint64_t searched_to_;
  std::map<RangeId, uint64_t> polled_;  // The value is the number of leases in the range.
  size_t ending_ = 0;                   // So many leases are named by ends without an answer.
  bool pausing_ = false;                // A timer will try to start another sweep.
  Backlog to_sweep_;
  Backlog to_prune_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_REAPER_H_
