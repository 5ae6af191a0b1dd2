// Ends client leases, deletes their keys, and removes attachments that are out of date [T-25].
//
// Any node may take any step at any time, and take it again. Invariant: a key that names a lease
// has an attachment, and that lease has a row. So whoever finds the row can finish the work. The
// class does not decide when to act (lease_reaper.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_SWEEPER_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_SWEEPER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/front/admission/front_counters.h"
#include "server/front/client_leases/lease_ranges.h"

namespace rasputin::server {

class LeaseSweeper {
 public:
  using Ids = std::vector<uint64_t>;
  // Both pointers must outlive the object, and `ranges` must have found the collection.
  LeaseSweeper(LeaseRanges* ranges, FrontCounters* counters);

  // Ends leases that have run out under `leadership`. `done` gets those that it has surely ended.
  void End(const ClockReading& now, const storage::v1::ClientLeaseLeadership& leadership,
           const Ids& leases, std::function<void(const ClockReading& now, const Ids& ended)> done);
  // Deletes the keys of leases that have ended, and then their rows. A lease that meets a failure
  // keeps its row, and does not keep the others from finishing. `leases` must not be empty.
  void Sweep(const ClockReading& now, Ids leases,
             std::function<void(const ClockReading& now, bool complete)> done);
  // Removes the attachments of a living lease whose keys no longer name it.
  void Prune(const ClockReading& now, uint64_t lease_id,
             std::function<void(const ClockReading& now, bool complete)> done);

  // Reads a page of the attachments of ascending leases, from the key `start` on. `keys` has the
  // users' keys with the versions of their attachments. After the last page, `resume_key` is empty.
  using PageDone = std::function<void(const ClockReading& now, const RangeAnswer& answer,
                                      LeaseRanges::Rows keys, const std::string& resume_key)>;
  void ReadPage(const ClockReading& now, const Ids& leases, const std::string& start,
                Instant deadline, PageDone done);

 private:
  struct Walk;

  void NextPage(const ClockReading& now, const std::shared_ptr<Walk>& walk);
  void VisitKeys(const ClockReading& now, const std::shared_ptr<Walk>& walk,
                 LeaseRanges::Rows keys);
  void RemoveAttachments(const ClockReading& now, const std::shared_ptr<Walk>& walk,
                         const LeaseRanges::Rows& keys);
  void Finish(const ClockReading& now, const std::shared_ptr<Walk>& walk);

  LeaseRanges* const ranges_;
  FrontCounters* const counters_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_SWEEPER_H_
