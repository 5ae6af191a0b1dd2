// Asks the ranges of client leases that this store leads for due leases, and has those swept.
//
// It holds nothing that must survive: a range lists a lease again until its row is gone [T-25]. A
// store that leads no such range does no periodic work here. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_REAPER_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_REAPER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>

#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/client_leases/lease_sweeper.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class LeaseReaper : public FrontPart {
 public:
  LeaseReaper(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
              FrontCounters* counters, api::Router* router, LeaseRanges* ranges,
              LeaseSweeper* sweeper);

  void OnLeader(RangeId range, StoreId leader) override;

 private:
  using Ids = LeaseSweeper::Ids;

  // Holds leases that wait for one kind of work.
  struct Backlog {
    // Returns the first `count` waiting leases, or all if there are fewer.
    Ids BeginJob(size_t count);
    void EndJob(const Ids& leases);

    std::deque<uint64_t> waiting;
    std::set<uint64_t> known;  // These wait or are being worked on.
    int jobs = 0;
  };

  // Finds out which of the ranges that the store begins to lead hold client leases.
  Task<> WatchLeaderships();
  // Polls the newly led ranges of leases, and forgets those of other collections. Returns the
  // highest collection id for which that is still open, or 0.
  uint64_t SortNewlyLed(uint64_t searched_to);
  // Asks the range for due leases again and again, for as long as this store leads it.
  Task<> Poll(RangeId range);
  Task<> End(storage::v1::ClientLeaseLeadership leadership, Ids leases);
  // `has_time` says that the event loop has just run a timer punctually.
  void StartJobs(bool has_time = false);
  Task<> StartJobsAfterPause();
  Task<> Sweep(Ids leases);
  Task<> Prune(Ids leases);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  const Duration period_;  // Each range is asked at least once in this time.
  LeaseRanges* const ranges_;
  LeaseSweeper* const sweeper_;

  std::set<RangeId> newly_led_;
  Condition began_to_lead_{scheduler_};
  std::set<RangeId> polled_;
  size_t ending_ = 0;     // This many leases are named by ends without an answer.
  bool pausing_ = false;  // StartJobsAfterPause is under way.
  Backlog to_sweep_;
  Backlog to_prune_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_REAPER_H_
